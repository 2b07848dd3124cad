/**
 * Finds places for captions and for the types of relationships, so that no text covers a node or another text.
 * A caption is always nearer to its own node than to any other. A text for which there is no room is
 * left out. It appears when the user zooms in.
 */
import { curveOf, loopOf, type Point, pointOn, readableAngle } from "./curve.ts";
import type { SceneLine, SceneNode } from "./scene.ts";

/** A text with its middle in the scene. */
export interface PlacedText extends Point {
  text: string;
  angle: number;
}

export const CAPTION_PIXELS = 12;
export const TYPE_PIXELS = 10;
const CAPTIONS_MAX = 400;
/** The least distance of a caption from other nodes, in heights of the text. From its own node it has about 0.3. */
const CAPTION_CLEARANCE = 0.6;
const CELL_PIXELS = 3;
/** Where on its line a type may stand, the best place first. */
const SHARES = [0.5, 0.4, 0.6, 0.3, 0.7, 0.2, 0.8];

/** Keeps a grid of the cells that are in use. All lengths are in units of the scene. */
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

  /** The cells under a rectangle that is turned around its middle. */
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

  /** Takes the first of the places that is free, if there is one. */
  #take(text: string, places: Iterable<Point>, angle: number, width: number, height: number): PlacedText[] {
    for (const place of places) {
      const cells = this.#cells(place, angle, width + 2 * this.#cell, height);
      if (cells.some((cell) => this.#used.has(cell))) continue;
      for (const cell of cells) this.#used.add(cell);
      return [{ ...place, text, angle }];
    }
    return [];
  }

  /** Whether a caption at this place is so near to another node that it could be taken for that node's. */
  #isAmbiguous(own: SceneNode, place: Point, width: number, height: number): boolean {
    return this.#nodes.some((node) => {
      const across = Math.max(0, Math.abs(node.x - place.x) - width / 2);
      const down = Math.max(0, Math.abs(node.y - place.y) - height / 2);
      return node !== own && across ** 2 + down ** 2 < (node.radius + CAPTION_CLEARANCE * height) ** 2;
    });
  }

  /** Tests one place after the other, because most captions take the first. */
  *#unambiguous(own: SceneNode, places: Point[], width: number, height: number): Iterable<Point> {
    for (const place of places) {
      if (!this.#isAmbiguous(own, place, width, height)) yield place;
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
      const inside = (wanted: number) => Math.min(Math.max(wanted, left + half), right - half);
      const places = [
        { x: inside(x), y: y + radius + height * 0.8 },
        { x: inside(x), y: y - radius - height * 0.8 },
        { x: inside(x + radius + half), y },
        { x: inside(x - radius - half), y },
      ];
      return this.#take(caption, this.#unambiguous(node, places, width, height), 0, width, height);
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
      const places = SHARES.map((share) => pointOn(curve, share));
      return this.#take(type, places, readableAngle(line), this.#widthOf(type), height);
    });
  }
}
