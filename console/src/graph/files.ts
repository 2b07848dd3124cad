/** Exports the whole drawing, including off-screen parts, as SVG or PNG. */
import type { Palette } from "./colours.ts";
import { arrowOf, curveOf, loopOf, type Point, readableAngle } from "./curve.ts";
import { DETAILED_MAX, type Drawing } from "./drawing.ts";
import { paint } from "./paint.ts";
import type { Extent, SceneLine } from "./scene.ts";

function escape(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;").replaceAll('"', "&quot;");
}

function at({ x, y }: Point): string {
  return `${x.toFixed(1)} ${y.toFixed(1)}`;
}

/** Margin for captions around the outermost nodes. */
const MARGIN = { x: 95, y: 40 };

function extentOf({ scene }: Drawing): Extent {
  const { left, right, top, bottom } = scene.extent();
  return { left: left - MARGIN.x, right: right + MARGIN.x, top: top - MARGIN.y, bottom: bottom + MARGIN.y };
}

export function asSvg(drawing: Drawing, palette: Palette): string {
  const { left, right, top, bottom } = extentOf(drawing);
  const [width, height] = [Math.ceil(right - left), Math.ceil(bottom - top)];
  const lines = [...drawing.scene.lines.values()];
  const parts = [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="${left.toFixed(1)} ${top.toFixed(1)} ${width} ${height}" width="${width}" height="${height}" `,
    `font-family="system-ui, sans-serif" font-size="12" text-anchor="middle">`,
    `<rect x="${left.toFixed(1)}" y="${top.toFixed(1)}" width="${width}" height="${height}" fill="${palette.background}"/>`,
    ...lines.map((line) => lineAsSvg(line, palette, lines.length <= DETAILED_MAX)),
  ];
  for (const { x, y, radius, colour, caption } of drawing.scene.nodes.values()) {
    parts.push(`<circle cx="${x.toFixed(1)}" cy="${y.toFixed(1)}" r="${radius.toFixed(1)}" fill="${colour}"/>`);
    parts.push(
      `<text x="${x.toFixed(1)}" y="${(y + radius + 14).toFixed(1)}" fill="${palette.text}">${escape(caption)}</text>`,
    );
  }
  return `${parts.join("")}</svg>`;
}

function lineAsSvg(line: SceneLine, palette: Palette, isDetailed: boolean): string {
  const stroke = `fill="none" stroke="${palette.line}"`;
  if (!isDetailed) return `<path d="M${at(line.from)}L${at(line.to)}" ${stroke} stroke-opacity="0.5"/>`;
  const type = (position: Point, degrees: number) =>
    `<text transform="translate(${at(position)}) rotate(${degrees.toFixed(1)})" dy="-3" font-size="10" fill="${palette.muted}">${escape(line.item.type)}</text>`;
  if (line.from === line.to) {
    const { x, y, radius, top } = loopOf(line);
    return `<circle cx="${x.toFixed(1)}" cy="${y.toFixed(1)}" r="${radius.toFixed(1)}" ${stroke}/>${type({ x, y: top }, 0)}`;
  }
  const curve = curveOf(line);
  const path = `<path d="M${at(curve.start)}Q${at(curve.control)} ${at(curve.end)}" ${stroke} stroke-width="1.5"/>`;
  const arrow = `<path d="M${arrowOf(curve).map(at).join("L")}z" fill="${palette.line}"/>`;
  return path + arrow + type(curve.middle, (readableAngle(line) * 180) / Math.PI);
}

const PIXELS_MAX = 8000;

/** Two pixels for each unit, unless the image would be too large for browsers. */
export function asPng(drawing: Drawing, palette: Palette): Promise<Blob> {
  const { left, right, top, bottom } = extentOf(drawing);
  const scale = Math.min(2, PIXELS_MAX / Math.max(right - left, bottom - top));
  const canvas = document.createElement("canvas");
  canvas.width = Math.round((right - left) * scale);
  canvas.height = Math.round((bottom - top) * scale);
  const context = canvas.getContext("2d") as CanvasRenderingContext2D;
  context.fillStyle = palette.background;
  context.fillRect(0, 0, canvas.width, canvas.height);
  context.scale(scale, scale);
  const { nodes, lines } = drawing.scene;
  const part = { nodes: nodes.values(), lines: lines.values(), isDetailed: lines.size <= DETAILED_MAX };
  paint(context, part, { x: (left + right) / 2, y: (top + bottom) / 2, scale: 1 }, palette, undefined);
  return new Promise((resolve, reject) => {
    canvas.toBlob(
      (blob) => (blob ? resolve(blob) : reject(new Error("The browser could not create the image."))),
      "image/png",
    );
  });
}
