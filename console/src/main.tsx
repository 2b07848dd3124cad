/** Entry point: fetches the node's settings, connects if no login is needed, and shows the selected page. */
import { signal } from "@preact/signals";
import { type ComponentType, render } from "preact";
import { lazy, Suspense } from "preact/compat";
import "./ui/base.css";
import "./app.css";
import { connection, signIn } from "./server/connection.ts";
import { asProblem } from "./server/errors.ts";
import { type NodeSettings, readSettings } from "./server/settings.ts";
import { SignIn } from "./sign_in.tsx";
import { TopBar } from "./top_bar.tsx";
import { type Page, route } from "./ui/route.ts";

const LOADERS: Record<Page, () => Promise<{ default: ComponentType }>> = {
  query: () => import("./query/page.tsx"),
  schema: () => import("./schema/page.tsx"),
  cluster: () => import("./cluster/page.tsx"),
};
const PAGES: Record<Page, ComponentType> = {
  query: lazy(LOADERS.query),
  schema: lazy(LOADERS.schema),
  cluster: lazy(LOADERS.cluster),
};

const settings = signal<NodeSettings | undefined>(undefined);
const problem = signal("");

function App() {
  if (problem.value) {
    return (
      <main class="sign-in">
        <p class="problem" role="alert">
          {problem.value}
        </p>
        <button onClick={() => void start()}>Try again</button>
      </main>
    );
  }
  if (!settings.value) return null;
  if (!connection.value) return settings.value.login ? <SignIn settings={settings.value} /> : null;
  const Page = PAGES[route.value.page];
  return (
    <>
      <TopBar />
      <Suspense fallback={<main />}>
        <Page />
      </Suspense>
    </>
  );
}

async function start(): Promise<void> {
  problem.value = "";
  // Preload the page during the settings request and the login.
  void LOADERS[route.value.page]();
  try {
    const read = await readSettings();
    if (!read.login) await signIn(read);
    settings.value = read;
  } catch (error) {
    problem.value = `The node is unreachable. ${asProblem(error).message}`;
  }
}

render(<App />, document.getElementById("console") as HTMLElement);
void start();
