/** Translates mouse, touch and keyboard events into gestures. */
import type { Point } from "./curve.ts";

export interface GestureEvents {
  /** The node at a point of the element. */
  nodeAt(point: Point): string | undefined;
  onPan(dx: number, dy: number): void;
  onZoom(factor: number, position: Point): void;
  onDrag(node: string, dx: number, dy: number): void;
  onDragEnd(node: string): void;
  onTap(position: Point): void;
  onDoubleTap(position: Point): void;
}

/** A shorter movement counts as a tap. */
const TAP_PIXELS = 5;
const DOUBLE_TAP_MS = 350;
const KEY_PIXELS = 60;
const KEYS: Record<string, [number, number]> = {
  ArrowLeft: [KEY_PIXELS, 0],
  ArrowRight: [-KEY_PIXELS, 0],
  ArrowUp: [0, KEY_PIXELS],
  ArrowDown: [0, -KEY_PIXELS],
};

export function listenToGestures(element: HTMLElement, events: GestureEvents): void {
  const pointers = new Map<number, Point>();
  let dragged: string | undefined;
  let moved = 0;
  let lastTap = { position: { x: 0, y: 0 }, time: -Infinity };
  const pointOf = (event: MouseEvent): Point => {
    const { left, top } = element.getBoundingClientRect();
    return { x: event.clientX - left, y: event.clientY - top };
  };

  element.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    element.setPointerCapture(event.pointerId);
    pointers.set(event.pointerId, pointOf(event));
    moved = 0;
    dragged = pointers.size === 1 ? events.nodeAt(pointOf(event)) : undefined;
  });

  element.addEventListener("pointermove", (event) => {
    const before = pointers.get(event.pointerId);
    if (!before) return;
    const now = pointOf(event);
    const [dx, dy] = [now.x - before.x, now.y - before.y];
    if (pointers.size === 2) {
      const other = [...pointers].find(([id]) => id !== event.pointerId)?.[1] as Point;
      const spread = (point: Point) => Math.hypot(point.x - other.x, point.y - other.y) || 1;
      events.onZoom(spread(now) / spread(before), other);
    }
    pointers.set(event.pointerId, now);
    moved += Math.hypot(dx, dy);
    if (moved < TAP_PIXELS || pointers.size > 1) return;
    if (dragged === undefined) events.onPan(dx, dy);
    else events.onDrag(dragged, dx, dy);
  });

  const release = (event: PointerEvent) => {
    if (!pointers.delete(event.pointerId) || pointers.size > 0) return;
    if (moved >= TAP_PIXELS) {
      if (dragged !== undefined) events.onDragEnd(dragged);
      return;
    }
    const position = pointOf(event);
    const isDouble =
      event.timeStamp - lastTap.time < DOUBLE_TAP_MS &&
      Math.hypot(position.x - lastTap.position.x, position.y - lastTap.position.y) < 2 * TAP_PIXELS;
    lastTap = { position, time: isDouble ? -Infinity : event.timeStamp };
    if (isDouble) events.onDoubleTap(position);
    else events.onTap(position);
  };
  element.addEventListener("pointerup", release);
  element.addEventListener("pointercancel", release);

  element.addEventListener(
    "wheel",
    (event) => {
      event.preventDefault();
      events.onZoom(Math.exp(-event.deltaY * (event.ctrlKey ? 0.01 : 0.0015)), pointOf(event));
    },
    { passive: false },
  );

  element.addEventListener("keydown", (event) => {
    const middle = { x: element.clientWidth / 2, y: element.clientHeight / 2 };
    const step = KEYS[event.key];
    if (step) events.onPan(...step);
    else if (event.key === "+") events.onZoom(1.3, middle);
    else if (event.key === "-") events.onZoom(1 / 1.3, middle);
    else return;
    event.preventDefault();
  });
}
