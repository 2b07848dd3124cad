/**
 * Draws an interactive graph into an element. It is independent of the console, so other pages can embed it. To keep
 * large graphs responsive, only a change triggers a full repaint: panning moves a cached image, and dragging repaints
 * only the node and its edges.
 */
import type { Palette } from "./colours.ts";
import { curveOf, loopOf, type Point } from "./curve.ts";
import { listenToGestures } from "./gestures.ts";
import { Layout } from "./layout.ts";
import type { LayoutUpdate } from "./layout_types.ts";
import type { GraphData, GraphNode, GraphRelationship } from "./model.ts";
import { type Camera, paint } from "./paint.ts";
import { type GraphStyle, Scene, type SceneLine, type SceneNode } from "./scene.ts";

export interface DrawingEvents {
  onSelect(item: GraphNode | GraphRelationship | undefined): void;
  onExpand(node: GraphNode): void;
  /** Called once the layout has settled, with the time that it took. */
  onSettled(elapsedMs: number): void;
}

/** Above this count, relationships are plain lines without arrowheads and types. */
export const DETAILED_MAX = 500;
const SCALE = { min: 0.02, max: 5 };
/** Margin in pixels, for captions and the bottom buttons. */
const MARGIN = { side: 60, top: 40, bottom: 90 };
/** Maximum distance of a tap from the middle of a line. */
const LINE_PIXELS = 12;
/** Delay before a large graph is repainted after panning. */
const REPAINT_DELAY_MS = 120;

export class Drawing {
  readonly scene = new Scene();
  readonly #element: HTMLElement;
  readonly #canvas = document.createElement("canvas");
  /** The whole image without a dragged node, painted with `#imageCamera`. */
  readonly #image = document.createElement("canvas");
  #imageCamera: Camera | undefined;
  readonly #layout = new Layout();
  readonly #events: DrawingEvents;
  readonly #observer = new ResizeObserver(() => this.#resize());
  #style: GraphStyle;
  #palette: Palette;
  #camera: Camera = { x: 0, y: 0, scale: 1 };
  /** Whether the user has panned, after which the camera stops following the layout. */
  #hasPanned = false;
  #selected: string | undefined;
  #dragged: SceneNode | undefined;
  #frame = 0;
  #repaintTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(element: HTMLElement, data: GraphData, style: GraphStyle, palette: Palette, events: DrawingEvents) {
    this.#element = element;
    this.#style = style;
    this.#palette = palette;
    this.#events = events;
    this.#canvas.style.cssText = "display:block;width:100%;height:100%;touch-action:none;cursor:grab";
    element.append(this.#canvas);
    this.#observer.observe(element);
    this.#listen();
    this.add(data);
  }

  #listen(): void {
    listenToGestures(this.#element, {
      nodeAt: (point) => this.#nodeAt(point)?.item.id,
      onPan: (dx, dy) =>
        this.#moveCamera({ x: this.#camera.x - dx / this.#camera.scale, y: this.#camera.y - dy / this.#camera.scale }),
      onZoom: (factor, at) => this.#zoomAt(factor, at),
      onDrag: (id, dx, dy) => this.#drag(id, dx, dy),
      onDragEnd: () => this.#drop(),
      onTap: (at) => this.select((this.#nodeAt(at) ?? this.#lineAt(at))?.item.id),
      onDoubleTap: (at) => {
        const node = this.#nodeAt(at);
        if (node) this.#events.onExpand(node.item);
      },
    });
  }

  /** Adds the new entities and lays them out. */
  add(data: GraphData): void {
    const isNew = this.scene.lines.size === 0;
    if (!this.scene.add(data)) return;
    this.scene.restyle(this.#style);
    this.#arrange(isNew ? 1 : 0.4);
  }

  #arrange(alpha: number): void {
    const started = performance.now();
    const nodes = [...this.scene.nodes.values()];
    const indexes = new Map(nodes.map((node, at) => [node, at]));
    const positions = new Float32Array(nodes.flatMap(({ x, y }) => [x, y]));
    const fixed = nodes.map((node) => node.isFixed);
    const links = [...this.scene.lines.values()].map(({ from, to }): [number, number] => [
      indexes.get(from) as number,
      indexes.get(to) as number,
    ]);
    this.#layout.start({ positions, fixed, links, alpha }, (update) => {
      this.#applyLayout(nodes, update);
      if (update.isDone) this.#events.onSettled(performance.now() - started);
    });
  }

  #applyLayout(nodes: SceneNode[], { coordinates }: LayoutUpdate): void {
    nodes.forEach((node, at) => {
      // Dragging a node pins it.
      if (node.isFixed || node === this.#dragged) return;
      node.x = coordinates[at * 2] as number;
      node.y = coordinates[at * 2 + 1] as number;
    });
    if (!this.#hasPanned) this.#camera = this.#fitView();
    this.#repaint();
  }

  /** The camera that shows everything, but nothing larger than its natural size. */
  #fitView(): Camera {
    const { left, right, top, bottom } = this.scene.extent();
    const { clientWidth: width, clientHeight: height } = this.#element;
    const side = Math.min(MARGIN.side, width / 8);
    const fitScale = Math.min(
      (width - 2 * side) / (right - left),
      (height - MARGIN.top - MARGIN.bottom) / (bottom - top),
    );
    const scale = Math.min(1, Math.max(fitScale, SCALE.min));
    return { x: (left + right) / 2, y: (top + bottom + (MARGIN.bottom - MARGIN.top) / scale) / 2, scale };
  }

  get #isDetailed(): boolean {
    return this.scene.lines.size <= DETAILED_MAX;
  }

  // ------------------------------------------------------------------------------------------------ painting

  /** Schedules a full repaint for the next frame. */
  #repaint(): void {
    this.#imageCamera = undefined;
    this.#show();
  }

  #show(): void {
    this.#frame ||= requestAnimationFrame(() => {
      this.#frame = 0;
      this.#paint();
    });
  }

  #paint(): void {
    const context = this.#canvas.getContext("2d");
    if (!context || this.#canvas.width === 0) return;
    if (!this.#imageCamera) this.#paintImage();
    context.resetTransform();
    context.fillStyle = this.#palette.background;
    context.fillRect(0, 0, this.#canvas.width, this.#canvas.height);
    this.#copyImage(context);
    const node = this.#dragged;
    if (!node) return;
    context.scale(devicePixelRatio, devicePixelRatio);
    const ends = node.lines.flatMap(({ from, to }) => [from, to]);
    paint(
      context,
      { nodes: new Set([...ends, node]), captioned: [node], lines: node.lines, isDetailed: this.#isDetailed },
      this.#camera,
      this.#palette,
      this.#selected,
    );
  }

  #paintImage(): void {
    this.#image.width = this.#canvas.width;
    this.#image.height = this.#canvas.height;
    const context = this.#image.getContext("2d");
    if (!context) return;
    context.scale(devicePixelRatio, devicePixelRatio);
    const dragged = this.#dragged;
    const nodes = [...this.scene.nodes.values()].filter((node) => node !== dragged);
    const lines = [...this.scene.lines.values()].filter(({ from, to }) => from !== dragged && to !== dragged);
    paint(context, { nodes, lines, isDetailed: this.#isDetailed }, this.#camera, this.#palette, this.#selected);
    this.#imageCamera = { ...this.#camera };
  }

  /** Copies the image, moved and stretched to where the camera is now. */
  #copyImage(context: CanvasRenderingContext2D): void {
    const painted = this.#imageCamera;
    if (!painted) return;
    const { width, height } = this.#canvas;
    const stretch = this.#camera.scale / painted.scale;
    const pixels = this.#camera.scale * devicePixelRatio;
    const left = width / 2 + (painted.x - this.#camera.x) * pixels - (width / 2) * stretch;
    const top = height / 2 + (painted.y - this.#camera.y) * pixels - (height / 2) * stretch;
    context.drawImage(this.#image, left, top, width * stretch, height * stretch);
  }

  #resize(): void {
    this.#canvas.width = Math.round(this.#element.clientWidth * devicePixelRatio);
    this.#canvas.height = Math.round(this.#element.clientHeight * devicePixelRatio);
    if (!this.#hasPanned) this.#camera = this.#fitView();
    this.#imageCamera = undefined;
    this.#paint();
  }

  // ------------------------------------------------------------------------------------------------ the user

  #moveCamera(change: Partial<Camera>): void {
    this.#hasPanned = true;
    this.#camera = { ...this.#camera, ...change };
    if (this.#isDetailed) {
      this.#repaint();
      return;
    }
    this.#show();
    clearTimeout(this.#repaintTimer);
    this.#repaintTimer = setTimeout(() => this.#repaint(), REPAINT_DELAY_MS);
  }

  #zoomAt(factor: number, at: Point): void {
    const before = this.#toScene(at);
    const scale = Math.min(SCALE.max, Math.max(SCALE.min, this.#camera.scale * factor));
    const share = 1 - this.#camera.scale / scale;
    this.#moveCamera({
      scale,
      x: this.#camera.x + (before.x - this.#camera.x) * share,
      y: this.#camera.y + (before.y - this.#camera.y) * share,
    });
  }

  zoom(factor: number): void {
    this.#zoomAt(factor, { x: this.#element.clientWidth / 2, y: this.#element.clientHeight / 2 });
  }

  fit(): void {
    this.#hasPanned = false;
    this.#camera = this.#fitView();
    this.#repaint();
  }

  #drag(id: string, dx: number, dy: number): void {
    const node = this.scene.nodes.get(id);
    if (!node) return;
    if (this.#dragged !== node) {
      this.#dragged = node;
      this.#hasPanned = true;
      this.#imageCamera = undefined;
    }
    node.x += dx / this.#camera.scale;
    node.y += dy / this.#camera.scale;
    this.#show();
  }

  #drop(): void {
    if (this.#dragged) this.#dragged.isFixed = true;
    this.#dragged = undefined;
    this.#repaint();
  }

  #toScene({ x, y }: Point): Point {
    const { x: middleX, y: middleY, scale } = this.#camera;
    return {
      x: middleX + (x - this.#element.clientWidth / 2) / scale,
      y: middleY + (y - this.#element.clientHeight / 2) / scale,
    };
  }

  /** Where a node is on the screen, in pixels from the corner of the element. */
  positionOf(id: string): Point {
    const { x: middleX, y: middleY, scale } = this.#camera;
    const { x, y } = this.scene.nodes.get(id) ?? { x: NaN, y: NaN };
    return {
      x: (x - middleX) * scale + this.#element.clientWidth / 2,
      y: (y - middleY) * scale + this.#element.clientHeight / 2,
    };
  }

  #nodeAt(point: Point): SceneNode | undefined {
    const at = this.#toScene(point);
    const reach = 4 / this.#camera.scale;
    return [...this.scene.nodes.values()].findLast(
      ({ x, y, radius }) => Math.hypot(x - at.x, y - at.y) < radius + reach,
    );
  }

  #lineAt(point: Point): SceneLine | undefined {
    if (!this.#isDetailed) return undefined;
    const at = this.#toScene(point);
    const middle = (line: SceneLine) => (line.from === line.to ? loopOf(line) : curveOf(line).middle);
    const distance = (line: SceneLine) => Math.hypot(middle(line).x - at.x, middle(line).y - at.y);
    const nearest = [...this.scene.lines.values()].toSorted((a, b) => distance(a) - distance(b))[0];
    return nearest && distance(nearest) < (2 * LINE_PIXELS) / this.#camera.scale ? nearest : undefined;
  }

  select(id: string | undefined): void {
    this.#selected = id;
    const selected = id === undefined ? undefined : (this.scene.nodes.get(id) ?? this.scene.lines.get(id));
    this.#events.onSelect(selected?.item);
    this.#repaint();
  }

  setFixed(id: string, isFixed: boolean): void {
    const node = this.scene.nodes.get(id);
    if (node) node.isFixed = isFixed;
  }

  hide(id: string): void {
    this.scene.remove(id);
    this.select(undefined);
  }

  restyle(style: GraphStyle, palette: Palette): void {
    this.#style = style;
    this.#palette = palette;
    this.scene.restyle(style);
    this.#repaint();
  }

  remove(): void {
    this.#layout.stop();
    this.#observer.disconnect();
    cancelAnimationFrame(this.#frame);
    clearTimeout(this.#repaintTimer);
    this.#canvas.remove();
  }
}
