/** The graph view: drawing, buttons and side panel. */
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { count, duration } from "../result/outcome.ts";
import { asProblem } from "../server/errors.ts";
import { download } from "../ui/download.ts";
import { isDark } from "../ui/theme.ts";
import { paletteFor } from "./colours.ts";
import { Drawing } from "./drawing.ts";
import { asPng, asSvg } from "./files.ts";
import "./graph.css";
import type { GraphData, GraphNode, GraphRelationship } from "./model.ts";
import { Panel } from "./panel.tsx";
import type { GraphStyle } from "./scene.ts";
import { complete, expand, type GraphState } from "./state.ts";

async function saveImage(state: GraphState, kind: "svg" | "png"): Promise<void> {
  const drawing = state.drawing.value;
  if (!drawing) return;
  const palette = paletteFor(isDark.value);
  if (kind === "svg") download("graph.svg", asSvg(drawing, palette), "image/svg+xml");
  else download("graph.png", await asPng(drawing, palette));
}

export default function GraphView({ data }: { data: GraphData }) {
  const element = useRef<HTMLDivElement>(null);
  const state: GraphState = {
    drawing: useSignal<Drawing | undefined>(undefined),
    style: useSignal<GraphStyle>({ captions: {}, size: "equal" }),
    selected: useSignal<GraphNode | GraphRelationship | undefined>(undefined),
    version: useSignal(0),
    message: useSignal(""),
  };
  useEffect(() => {
    const drawing = new Drawing(element.current as HTMLDivElement, data, state.style.value, paletteFor(isDark.value), {
      onSelect: (item) => (state.selected.value = item),
      onExpand: (node) => void expand(state, node),
      onSettled: (elapsed) => element.current?.setAttribute("data-settled-after", duration(elapsed)),
    });
    state.drawing.value = drawing;
    void complete(state, data).catch((error: unknown) => (state.message.value = asProblem(error).message));
    return () => drawing.remove();
  }, [data]);
  useEffect(
    () => state.drawing.value?.restyle(state.style.value, paletteFor(isDark.value)),
    [state.style.value, isDark.value],
  );
  const drawing = state.version.value >= 0 ? state.drawing.value : undefined;
  const size = drawing
    ? `${count(drawing.scene.nodes.size, "node", "nodes")}, ${count(drawing.scene.lines.size, "relationship", "relationships")}`
    : "";
  return (
    <div class="graph">
      <div class="graph-view">
        <div
          class="canvas"
          ref={element}
          tabIndex={0}
          role="application"
          aria-label={`Graph visualization: ${size}. Arrow keys pan, + and - zoom.`}
        />
        <div class="graph-buttons">
          <button aria-label="Zoom in" onClick={() => state.drawing.value?.zoom(1.5)}>
            +
          </button>
          <button aria-label="Zoom out" onClick={() => state.drawing.value?.zoom(1 / 1.5)}>
            −
          </button>
          <button onClick={() => state.drawing.value?.fit()}>Fit</button>
          <button onClick={() => void saveImage(state, "png")}>PNG</button>
          <button onClick={() => void saveImage(state, "svg")}>SVG</button>
        </div>
        <p class="graph-message muted" role="status">
          {state.message.value || size}
        </p>
      </div>
      <Panel state={state} />
    </div>
  );
}
