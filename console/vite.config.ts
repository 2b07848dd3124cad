import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { brotliCompress, constants, gzip } from "node:zlib";
import { defineConfig, type Plugin } from "vite";

const OUTPUT = "../python/samyama/_engine/console";

/** `NODE=http://127.0.0.1:7484 python tools/console.py dev` shows the sources with the data of another node. */
const node = process.env.NODE ?? "http://127.0.0.1:7474";

/** Writes `NAME.br` and `NAME.gz` beside each text file. The node sends them as they are and compresses nothing. */
function compress(): Plugin {
  return {
    name: "compress",
    apply: "build",
    async closeBundle() {
      const files = await readdir(OUTPUT, { recursive: true });
      const texts = files.filter((name) => /\.(?:html|js|css|svg)$/.test(name));
      await Promise.all(
        texts.map(async (name) => {
          const path = join(OUTPUT, name);
          const content = await readFile(path);
          const quality = { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } };
          await writeFile(`${path}.br`, await promisify(brotliCompress)(content, quality));
          await writeFile(`${path}.gz`, await promisify(gzip)(content, { level: 9 }));
        }),
      );
    },
  };
}

/** One file that draws on other pages, such as notebooks: `vite build --mode draw`. */
const draw = defineConfig({
  publicDir: false,
  build: {
    outDir: OUTPUT,
    emptyOutDir: false,
    rolldownOptions: { checks: { pluginTimings: false } },
    target: "es2024",
    lib: { entry: "src/draw.ts", formats: ["es"], fileName: () => "draw.js" },
  },
  worker: { format: "es" },
});

const page = defineConfig({
  base: "./",
  plugins: [compress()],
  build: {
    outDir: OUTPUT,
    emptyOutDir: true,
    target: "es2024",
    reportCompressedSize: false,
    license: { fileName: "LICENSES.md" },
    rolldownOptions: { checks: { pluginTimings: false } },
    // The grammar for completion is large. It is loaded on the first keystroke.
    chunkSizeWarningLimit: 1500,
  },
  worker: { format: "es" },
  server: {
    host: "127.0.0.1",
    proxy: { "/settings.json": { target: node, rewrite: () => "/console/settings.json" } },
  },
});

export default defineConfig(({ mode }) => (mode === "draw" ? draw : page));
