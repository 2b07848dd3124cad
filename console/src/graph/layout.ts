/** Runs a graph layout in a worker. */
import type { LayoutUpdate, LayoutRequest } from "./layout_types.ts";
import LayoutWorker from "./layout.worker.ts?worker&inline";

export class Layout {
  #worker: Worker | undefined;

  /** Restarts the layout. `onPositions` receives the node positions until they settle. */
  start(request: LayoutRequest, onPositions: (update: LayoutUpdate) => void): void {
    this.stop();
    this.#worker = new LayoutWorker();
    this.#worker.onmessage = ({ data }: MessageEvent<LayoutUpdate>) => {
      onPositions(data);
      if (data.isDone) this.stop();
    };
    this.#worker.postMessage(request);
  }

  stop(): void {
    this.#worker?.terminate();
    this.#worker = undefined;
  }
}
