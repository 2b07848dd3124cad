/** Rows as a table, a page at a time. */
import { useSignal } from "@preact/signals";
import { colourOf } from "../graph/colours.ts";
import { captionOf } from "../graph/model.ts";
import { asText, isNode, isRelationship } from "./values.ts";

const PAGE = 200;

function Cell({ value }: { value: unknown }) {
  if (isNode(value)) {
    const { elementId, labels, properties } = value;
    const caption = captionOf({ id: elementId, labels, properties }, undefined);
    return (
      <details>
        <summary>
          <span class="dot" style={{ background: colourOf(labels[0]) }} /> {caption}{" "}
          <span class="muted">{labels.join(", ")}</span>
        </summary>
        <code>{asText(value)}</code>
      </details>
    );
  }
  if (typeof value === "string") return <>{value}</>;
  if (value === null || value === undefined) return <span class="muted">null</span>;
  if (isRelationship(value) || typeof value === "object") return <code>{asText(value)}</code>;
  return <>{asText(value)}</>;
}

function isNumber(value: unknown): boolean {
  return typeof value === "number" || typeof value === "bigint";
}

export function Table({ columns, rows }: { columns: string[]; rows: unknown[][] }) {
  const shown = useSignal(PAGE);
  const areNumbers = columns.map((_, i) => isNumber(rows[0]?.[i]));
  return (
    <div class="scroll" tabIndex={0} role="region" aria-label="Rows">
      <table class="rows">
        <thead>
          <tr>
            {columns.map((column, i) => (
              <th key={column} class={areNumbers[i] ? "number" : ""}>
                {column}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, shown.value).map((row, i) => (
            <tr key={i}>
              {row.map((value, column) => (
                <td key={column} class={isNumber(value) ? "number" : ""}>
                  <Cell value={value} />
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > shown.value && (
        <button onClick={() => (shown.value += PAGE)}>
          Show more ({(rows.length - shown.value).toLocaleString("en")} left)
        </button>
      )}
      {rows.length === 0 && <p class="muted">No rows.</p>}
    </div>
  );
}
