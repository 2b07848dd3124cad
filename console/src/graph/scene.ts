/** The scene: positioned, styled nodes and their edges. */
import { colourOf } from "./colours.ts";
import { loopOf } from "./curve.ts";
import { NODE_RADIUS } from "./layout_types.ts";
import { captionOf, type GraphData, type GraphNode, type GraphRelationship } from "./model.ts";

/** Spacing of parallel edges. */
const BEND = 34;

export interface GraphStyle {
  /** The caption property by label. Other labels get an automatic caption. */
  captions: Record<string, string>;
  /** What makes a node larger: nothing, its relationships, or a property. */
  size: "equal" | "relationships" | { property: string };
}

export interface SceneNode {
  item: GraphNode;
  x: number;
  y: number;
  radius: number;
  colour: string;
  caption: string;
  /** Whether the node is pinned. */
  isFixed: boolean;
  lines: SceneLine[];
}

export interface SceneLine {
  item: GraphRelationship;
  from: SceneNode;
  to: SceneNode;
  /**
   * The offset of the midpoint from a straight line, to the left as seen from `from`. For a self-loop, how much larger
   * it is than the smallest.
   */
  bend: number;
}

export interface Extent {
  left: number;
  right: number;
  top: number;
  bottom: number;
}

export class Scene {
  readonly nodes = new Map<string, SceneNode>();
  readonly lines = new Map<string, SceneLine>();

  /** Adds the new entities, and returns whether there were any. New nodes start beside a neighbour. */
  add({ nodes, relationships }: GraphData): boolean {
    const added: SceneNode[] = [];
    for (const item of nodes) {
      if (this.nodes.has(item.id)) continue;
      const node: SceneNode = {
        item,
        x: NaN,
        y: NaN,
        radius: NODE_RADIUS,
        colour: colourOf(item.labels[0]),
        caption: "",
        isFixed: false,
        lines: [],
      };
      this.nodes.set(item.id, node);
      added.push(node);
    }
    const before = this.lines.size;
    for (const item of relationships) {
      const [from, to] = [this.nodes.get(item.start), this.nodes.get(item.end)];
      if (!from || !to || this.lines.has(item.id)) continue;
      const line = { item, from, to, bend: 0 };
      this.lines.set(item.id, line);
      from.lines.push(line);
      if (to !== from) to.lines.push(line);
    }
    added.forEach(placeBesideNeighbour);
    if (this.lines.size > before) this.#bendLines();
    return added.length > 0 || this.lines.size > before;
  }

  /** Spreads out parallel edges, regardless of direction. */
  #bendLines(): void {
    const pairs = Map.groupBy(this.lines.values(), ({ item: { start, end } }) =>
      start < end ? `${start} ${end}` : `${end} ${start}`,
    );
    for (const lines of pairs.values()) {
      lines.forEach((line, i) => {
        const offset = BEND * (i - (lines.length - 1) / 2);
        if (line.from === line.to) line.bend = BEND * i;
        else line.bend = line.item.start < line.item.end ? offset : -offset;
      });
    }
  }

  remove(id: string): void {
    const node = this.nodes.get(id);
    if (!node) return;
    for (const line of node.lines) {
      this.lines.delete(line.item.id);
      const other = line.from === node ? line.to : line.from;
      other.lines = other.lines.filter((entry) => entry !== line);
    }
    this.nodes.delete(id);
  }

  /** The bounding box, without captions. */
  extent(): Extent {
    const extent = { left: Infinity, right: -Infinity, top: Infinity, bottom: -Infinity };
    const include = (x: number, y: number, radius: number) => {
      extent.left = Math.min(extent.left, x - radius);
      extent.right = Math.max(extent.right, x + radius);
      extent.top = Math.min(extent.top, y - radius);
      extent.bottom = Math.max(extent.bottom, y + radius);
    };
    for (const { x, y, radius } of this.nodes.values()) include(x, y, radius);
    for (const line of this.lines.values()) {
      if (line.from !== line.to) continue;
      const { x, y, radius } = loopOf(line);
      include(x, y, radius);
    }
    return this.nodes.size > 0 ? extent : { left: 0, right: 1, top: 0, bottom: 1 };
  }

  /** Recomputes node sizes and captions. */
  restyle(style: GraphStyle): void {
    const nodes = [...this.nodes.values()];
    const weights = nodes.map((node) => weightOf(node, style.size));
    const heaviest = weights.reduce((a, b) => Math.max(a, b), 1);
    nodes.forEach((node, i) => {
      node.caption = captionOf(node.item, style.captions[node.item.labels[0] ?? ""]);
      const share = (weights[i] as number) / heaviest;
      node.radius = style.size === "equal" ? NODE_RADIUS : NODE_RADIUS * (0.6 + Math.sqrt(share));
    });
  }
}

function placeBesideNeighbour(node: SceneNode, index: number): void {
  const near = node.lines.map((line) => (line.from === node ? line.to : line.from)).find(({ x }) => !Number.isNaN(x));
  // The golden angle keeps nodes from overlapping.
  const distance = near ? 60 : 12 * Math.sqrt(index);
  node.x = (near?.x ?? 0) + distance * Math.cos(index * 2.39996);
  node.y = (near?.y ?? 0) + distance * Math.sin(index * 2.39996);
}

function weightOf({ item, lines }: SceneNode, size: GraphStyle["size"]): number {
  if (size === "equal") return 1;
  if (size === "relationships") return lines.length;
  const value = Number(item.properties[size.property]);
  return Number.isFinite(value) && value > 0 ? value : 0;
}
