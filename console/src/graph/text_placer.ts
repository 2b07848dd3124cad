/**
 * Positions captions and relationship types without overlaps. A caption is always closest to its own node. Text that
 * does not fit is hidden until the user zooms in.
 */
import { curveOf, loopOf, type Point, pointOn, readableAngle } from "./curve.ts";
import type { SceneLine, SceneNode } from "./scene.ts";

/** A string and its centre in the scene. */
export interface PlacedText extends Point {
  text: string;
  angle: number;
}

export const CAPTION_PIXELS = 12;
export const TYPE_PIXELS = 10;
const CAPTIONS_MAX = 400;
/** Minimum distance of a caption from other nodes, in text heights. It is about 0.3 from its own node. */
const CAPTION_CLEARANCE = 0.6;
const CELL_PIXELS = 3;
/** Candidate positions of a type along its line, best first. */
const FRACTIONS = [0.5, 0.4, 0.6, 0.3, 0.7, 0.2, 0.8];

/** Keeps a grid of the cells that are in use. All lengths are in scene units. */
export class TextPlacer {
  readonly #used = new Set<number>();
  readonly #nodes: SceneNode[];
  readonly #scale: number;
  readonly #cell: number;
  readonly #widthOf: (text: string) => number;

  constructor(nodes: SceneNode[], scale: number, widthOf: (text: string) => number) {
    this.#nodes = nodes;
    this.#scale = scale;
    this.#cell = CELL_PIXELS / scale;
    this.#widthOf = widthOf;
    for (const node of nodes) {
      for (const cell of this.#cells(node, 0, 1.8 * node.radius, 1.8 * node.radius)) this.#used.add(cell);
    }
  }

  /** The cells under a rotated rectangle. */
  #cells({ x, y }: Point, angle: number, width: number, height: number): number[] {
    const [cos, sin, step] = [Math.cos(angle), Math.sin(angle), this.#cell];
    const cells = [];
    for (let along = -width / 2; along <= width / 2; along += step) {
      for (let across = -height / 2; across <= height / 2; across += step) {
        const column = Math.round((x + along * cos - across * sin) / step);
        cells.push((column << 15) + Math.round((y + along * sin + across * cos) / step));
      }
    }
    return cells;
  }

  /** Claims the first free position, if any. */
  #take(text: string, positions: Iterable<Point>, angle: number, width: number, height: number): PlacedText[] {
    for (const position of positions) {
      const cells = this.#cells(position, angle, width + 2 * this.#cell, height);
      if (cells.some((cell) => this.#used.has(cell))) continue;
      for (const cell of cells) this.#used.add(cell);
      return [{ ...position, text, angle }];
    }
    return [];
  }

  /** Whether a caption here could be mistaken for another node's. */
  #isAmbiguous(owner: SceneNode, position: Point, width: number, height: number): boolean {
    return this.#nodes.some((node) => {
      const across = Math.max(0, Math.abs(node.x - position.x) - width / 2);
      const down = Math.max(0, Math.abs(node.y - position.y) - height / 2);
      return node !== owner && across ** 2 + down ** 2 < (node.radius + CAPTION_CLEARANCE * height) ** 2;
    });
  }

  /** Lazy, because most captions take the first position. */
  *#unambiguous(owner: SceneNode, positions: Point[], width: number, height: number): Iterable<Point> {
    for (const position of positions) {
      if (!this.#isAmbiguous(owner, position, width, height)) yield position;
    }
  }

  /** Places captions below, above or beside their nodes, between `left` and `right`. Important nodes choose first. */
  captions(nodes: SceneNode[], left: number, right: number): PlacedText[] {
    const height = CAPTION_PIXELS / this.#scale;
    const sorted = nodes.toSorted((a, b) => b.radius - a.radius || b.lines.length - a.lines.length);
    return sorted.slice(0, CAPTIONS_MAX).flatMap((node) => {
      const { caption, x, y, radius } = node;
      const width = this.#widthOf(caption);
      const half = width / 2 + 2 * this.#cell;
      const inside = (desired: number) => Math.min(Math.max(desired, left + half), right - half);
      const positions = [
        { x: inside(x), y: y + radius + height * 0.8 },
        { x: inside(x), y: y - radius - height * 0.8 },
        { x: inside(x + radius + half), y },
        { x: inside(x - radius - half), y },
      ];
      return this.#take(caption, this.#unambiguous(node, positions, width, height), 0, width, height);
    });
  }

  /** Places types along their lines. */
  types(lines: SceneLine[]): PlacedText[] {
    const height = TYPE_PIXELS / this.#scale;
    return lines.flatMap((line) => {
      const { type } = line.item;
      if (line.from === line.to) {
        const { x, top } = loopOf(line);
        return this.#take(type, [{ x, y: top }], 0, this.#widthOf(type), height);
      }
      const curve = curveOf(line);
      const positions = FRACTIONS.map((share) => pointOn(curve, share));
      return this.#take(type, positions, readableAngle(line), this.#widthOf(type), height);
    });
  }
}
