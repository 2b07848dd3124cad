/** Messages between the page and the layout worker. */

/** Node radius in scene units: pixels at 100 % zoom. */
export const NODE_RADIUS = 22;

export interface LayoutRequest {
  /** Interleaved x and y coordinates. */
  positions: Float32Array;
  /** Which nodes are pinned. */
  fixed: boolean[];
  /** Pairs of node indexes. */
  links: [number, number][];
  /** 1 for a new layout; less if only a few nodes were added. */
  alpha: number;
}

export interface LayoutUpdate {
  coordinates: Float32Array;
  isDone: boolean;
}
