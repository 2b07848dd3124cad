/** Draws graphs and plans on any page, such as a notebook. It is built as one file, `draw.js`, without the console around it. */
import { h, render } from "preact";
import planStyle from "./result/plan.css?inline";
import { PlanView } from "./result/plan.tsx";
import { paletteFor } from "./graph/colours.ts";
import { Drawing } from "./graph/drawing.ts";
import type { GraphData } from "./graph/model.ts";
import baseStyle from "./ui/base.css?inline";

const HEIGHT = "420px";

/** Draws a graph into an element, and returns a function that removes it. */
export function drawGraph(element: HTMLElement, data: GraphData): () => void {
  const isDark = matchMedia("(prefers-color-scheme: dark)").matches;
  const box = document.createElement("div");
  box.style.cssText = `position:relative;width:100%;height:${HEIGHT}`;
  element.append(box);
  const noop = () => undefined;
  const drawing = new Drawing(box, data, { captions: {}, size: "equal" }, paletteFor(isDark), {
    onSelect: (item) => (box.title = item ? describe(item.properties) : ""),
    onExpand: noop,
    onSettled: noop,
  });
  return () => {
    drawing.remove();
    box.remove();
  };
}

function describe(properties: Record<string, unknown>): string {
  return Object.entries(properties)
    .map(([key, value]) => `${key}: ${String(value)}`)
    .join("\n");
}

/** A plan as Bolt sends it. Only PROFILE gives the numbers. */
export interface RawPlan {
  operatorType: string;
  args: Record<string, unknown>;
  children?: RawPlan[];
  rows?: number;
  dbHits?: number;
  time?: number;
}

/** Draws a plan into an element, and returns a function that removes it. */
export function drawPlan(element: HTMLElement, plan: RawPlan): () => void {
  const box = document.createElement("div");
  element.append(box);
  // A shadow DOM isolates the plan's styles from the page.
  const root = box.attachShadow({ mode: "open" });
  const style = document.createElement("style");
  style.textContent = baseStyle + planStyle;
  const content = document.createElement("div");
  root.append(style, content);
  render(h(PlanView, { plan, hasRun: plan.dbHits !== undefined }), content);
  return () => box.remove();
}
