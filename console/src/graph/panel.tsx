/** The graph's side panel: an overview with style controls, or the properties of the selection. */
import { useSignal } from "@preact/signals";
import { asText } from "../result/values.ts";
import { colourOf } from "./colours.ts";
import { captionOf, type GraphNode, type GraphRelationship } from "./model.ts";
import type { GraphStyle } from "./scene.ts";
import { expand, type GraphState } from "./state.ts";

const MATCHES_MAX = 12;

export function Panel({ state }: { state: GraphState }) {
  const item = state.selected.value;
  return (
    <aside class="panel" aria-label="About the graph">
      {item === undefined ? (
        <Overview state={state} />
      ) : "labels" in item ? (
        <NodePanel key={item.id} state={state} node={item} />
      ) : (
        <RelationshipPanel item={item} />
      )}
      {item !== undefined && (
        <button onClick={() => state.drawing.value?.select(undefined)}>Back to the overview</button>
      )}
    </aside>
  );
}

function Properties({ of }: { of: Record<string, unknown> }) {
  const entries = Object.entries(of).toSorted(([a], [b]) => a.localeCompare(b));
  if (entries.length === 0) return <p class="muted">No properties.</p>;
  return (
    <dl>
      {entries.map(([key, value]) => (
        <div key={key}>
          <dt>{key}</dt>
          <dd>{typeof value === "string" ? value : asText(value)}</dd>
        </div>
      ))}
    </dl>
  );
}

function NodePanel({ state, node }: { state: GraphState; node: GraphNode }) {
  const drawing = state.drawing.value;
  const isFixed = useSignal(drawing?.scene.nodes.get(node.id)?.isFixed ?? false);
  return (
    <>
      <h2>{captionOf(node, undefined)}</h2>
      <p>
        {node.labels.map((label) => (
          <Label key={label} name={label} />
        ))}
      </p>
      <div class="row">
        <button onClick={() => void expand(state, node)}>Neighbours</button>
        <button
          aria-pressed={isFixed.value}
          onClick={() => {
            isFixed.value = !isFixed.value;
            drawing?.setFixed(node.id, isFixed.value);
          }}
        >
          {isFixed.value ? "Unpin" : "Pin"}
        </button>
        <button
          onClick={() => {
            drawing?.hide(node.id);
            state.message.value = "";
            state.version.value += 1;
          }}
        >
          Hide
        </button>
      </div>
      <Properties of={node.properties} />
      <p class="muted">{node.id}</p>
    </>
  );
}

function RelationshipPanel({ item }: { item: GraphRelationship }) {
  return (
    <>
      <h2>{item.type}</h2>
      <Properties of={item.properties} />
      <p class="muted">{item.id}</p>
    </>
  );
}

function Label({ name }: { name: string }) {
  return (
    <span class="label">
      <span class="dot" style={{ background: colourOf(name) }} /> {name}
    </span>
  );
}

/** Labels with the number of their nodes and the keys of their properties. */
function labelsOf(nodes: GraphNode[]): { name: string; count: number; keys: string[]; numbers: string[] }[] {
  const labels = new Map<string, { count: number; keys: Set<string>; numbers: Set<string> }>();
  for (const {
    labels: [name = ""],
    properties,
  } of nodes) {
    const label = labels.get(name) ?? { count: 0, keys: new Set(), numbers: new Set() };
    labels.set(name, label);
    label.count += 1;
    for (const [key, value] of Object.entries(properties)) {
      label.keys.add(key);
      if (typeof value === "number" || typeof value === "bigint") label.numbers.add(key);
    }
  }
  return [...labels]
    .map(([name, { count, keys, numbers }]) => ({ name, count, keys: [...keys].toSorted(), numbers: [...numbers] }))
    .toSorted((a, b) => b.count - a.count);
}

function Overview({ state }: { state: GraphState }) {
  const style = state.style.value;
  const nodes =
    state.version.value >= 0 ? [...(state.drawing.value?.scene.nodes.values() ?? [])].map(({ item }) => item) : [];
  const labels = labelsOf(nodes);
  const numbers = [...new Set(labels.flatMap((label) => label.numbers))].toSorted();
  const setStyle = (change: Partial<GraphStyle>) => (state.style.value = { ...style, ...change });
  return (
    <>
      <table class="legend">
        <thead>
          <tr>
            <th>Label</th>
            <th class="number">Nodes</th>
            <th>Caption</th>
          </tr>
        </thead>
        <tbody>
          {labels.map(({ name, count, keys }) => (
            <tr key={name}>
              <td>{name ? <Label name={name} /> : <span class="muted">none</span>}</td>
              <td class="number">{count.toLocaleString("en")}</td>
              <td>
                <select
                  aria-label={`Caption of ${name}`}
                  value={style.captions[name] ?? ""}
                  onChange={(event) =>
                    setStyle({ captions: withCaption(style.captions, name, event.currentTarget.value) })
                  }
                >
                  <option value="">automatic</option>
                  {keys.map((key) => (
                    <option key={key}>{key}</option>
                  ))}
                </select>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <label class="row">
        Size
        <select
          value={typeof style.size === "string" ? style.size : `.${style.size.property}`}
          onChange={({ currentTarget: { value } }) =>
            setStyle({ size: value === "equal" || value === "relationships" ? value : { property: value.slice(1) } })
          }
        >
          <option value="equal">the same for all</option>
          <option value="relationships">by relationships</option>
          {numbers.map((key) => (
            <option key={key} value={`.${key}`}>
              by {key}
            </option>
          ))}
        </select>
      </label>
      <FindNode state={state} nodes={nodes} />
      <p class="muted">Click a node for its properties. Double-click it for its neighbours. Drag it to pin it.</p>
    </>
  );
}

function withCaption(captions: Record<string, string>, label: string, key: string): Record<string, string> {
  const { [label]: _, ...others } = captions;
  return key ? { ...others, [label]: key } : others;
}

/** Chooses a node by its caption, which also works without a mouse. */
function FindNode({ state, nodes }: { state: GraphState; nodes: GraphNode[] }) {
  const search = useSignal("");
  const found = search.value
    ? nodes
        .filter((node) => captionOf(node, undefined).toLowerCase().includes(search.value.toLowerCase()))
        .slice(0, MATCHES_MAX)
    : [];
  return (
    <div>
      <input
        type="search"
        aria-label="Find a node"
        placeholder="Find a node"
        value={search.value}
        onInput={(event) => (search.value = event.currentTarget.value)}
      />
      {found.map((node) => (
        <button key={node.id} class="line" onClick={() => state.drawing.value?.select(node.id)}>
          <span class="dot" style={{ background: colourOf(node.labels[0]) }} /> {captionOf(node, undefined)}
        </button>
      ))}
    </div>
  );
}
