/** Paints a scene, or a part of it, on a canvas. */
import type { Palette } from "./colours.ts";
import { arrowOf, curveOf, loopOf } from "./curve.ts";
import type { SceneLine, SceneNode } from "./scene.ts";
import { CAPTION_PIXELS, type PlacedText, TextPlacer, TYPE_PIXELS } from "./text_placer.ts";

/** The viewport: its centre in the scene, and pixels per unit. */
export interface Camera {
  x: number;
  y: number;
  scale: number;
}

export interface Part {
  nodes: Iterable<SceneNode>;
  lines: Iterable<SceneLine>;
  /** Whether relationships have arrowheads and show their types. */
  isDetailed: boolean;
  /** The nodes that get a caption, if not all do. */
  captioned?: SceneNode[];
}

const FONT = 'system-ui, -apple-system, "Segoe UI", "DejaVu Sans", sans-serif';
/** Below this scale, captions would cover the nodes. */
const TEXT_SCALE_MIN = 0.3;
const TYPE_SCALE_MIN = 0.6;
/** Lines in one path. Longer paths take more time for the same lines. */
const PATH_LINES = 500;

export function paint(
  context: CanvasRenderingContext2D,
  part: Part,
  camera: Camera,
  palette: Palette,
  selected: string | undefined,
): void {
  const { width, height } = context.canvas;
  const pixels = context.getTransform().a || 1;
  const [halfWidth, halfHeight] = [width / pixels / 2, height / pixels / 2];
  const isVisible = ({ x, y, radius }: SceneNode) =>
    Math.abs(x - camera.x) - radius < halfWidth / camera.scale &&
    Math.abs(y - camera.y) - radius < halfHeight / camera.scale;
  const nodes = [...part.nodes].filter(isVisible);
  const lines = [...part.lines];
  context.save();
  context.translate(halfWidth, halfHeight);
  context.scale(camera.scale, camera.scale);
  context.translate(-camera.x, -camera.y);
  if (part.isDetailed) paintDetailed(context, lines, palette, selected);
  else paintPlain(context, lines, palette, camera.scale);
  paintNodes(context, nodes, palette, selected);
  if (camera.scale >= TEXT_SCALE_MIN) {
    const { x, scale } = camera;
    const placer = new TextPlacer(nodes, scale, (text) => context.measureText(text).width);
    context.lineWidth = 4 / scale;
    context.font = `${CAPTION_PIXELS / scale}px ${FONT}`;
    write(
      context,
      placer.captions(part.captioned ?? nodes, x - halfWidth / scale, x + halfWidth / scale),
      palette,
      palette.text,
    );
    context.font = `${TYPE_PIXELS / scale}px ${FONT}`;
    if (scale >= TYPE_SCALE_MIN && part.isDetailed) write(context, placer.types(lines), palette, palette.muted);
  }
  context.restore();
}

function paintPlain(context: CanvasRenderingContext2D, lines: SceneLine[], palette: Palette, scale: number): void {
  context.strokeStyle = palette.line;
  context.globalAlpha = 0.5;
  context.lineWidth = Math.min(1, 0.8 / scale);
  for (let first = 0; first < lines.length; first += PATH_LINES) {
    context.beginPath();
    for (const { from, to } of lines.slice(first, first + PATH_LINES)) {
      context.moveTo(from.x, from.y);
      context.lineTo(to.x, to.y);
    }
    context.stroke();
  }
  context.globalAlpha = 1;
}

function paintDetailed(
  context: CanvasRenderingContext2D,
  lines: SceneLine[],
  palette: Palette,
  selected: string | undefined,
): void {
  for (const line of lines) {
    const isSelected = line.item.id === selected;
    context.strokeStyle = context.fillStyle = isSelected ? palette.selected : palette.line;
    context.lineWidth = isSelected ? 3 : 1.5;
    context.beginPath();
    if (line.from === line.to) {
      const { x, y, radius } = loopOf(line);
      context.arc(x, y, radius, 0, 2 * Math.PI);
      context.stroke();
      continue;
    }
    const curve = curveOf(line);
    context.moveTo(curve.start.x, curve.start.y);
    context.quadraticCurveTo(curve.control.x, curve.control.y, curve.end.x, curve.end.y);
    context.stroke();
    context.beginPath();
    for (const { x, y } of arrowOf(curve)) context.lineTo(x, y);
    context.fill();
  }
}

function paintNodes(
  context: CanvasRenderingContext2D,
  nodes: SceneNode[],
  palette: Palette,
  selected: string | undefined,
): void {
  for (const [colour, group] of Map.groupBy(nodes, (node) => node.colour)) {
    context.fillStyle = colour;
    context.beginPath();
    for (const { x, y, radius } of group) {
      context.moveTo(x + radius, y);
      context.arc(x, y, radius, 0, 2 * Math.PI);
    }
    context.fill();
  }
  const node = nodes.find(({ item }) => item.id === selected);
  if (!node) return;
  context.strokeStyle = palette.selected;
  context.lineWidth = 4;
  context.beginPath();
  context.arc(node.x, node.y, node.radius + 3, 0, 2 * Math.PI);
  context.stroke();
}

/** Outlines text in the background colour, to keep it legible over lines. */
function write(context: CanvasRenderingContext2D, labels: PlacedText[], palette: Palette, colour: string): void {
  context.strokeStyle = palette.background;
  context.fillStyle = colour;
  context.lineJoin = "round";
  context.textAlign = "center";
  context.textBaseline = "middle";
  for (const { text, x, y, angle } of labels) {
    context.save();
    context.translate(x, y);
    context.rotate(angle);
    context.strokeText(text, 0, 0);
    context.fillText(text, 0, 0);
    context.restore();
  }
}
