/** The schema of the selected database: a diagram with counts, its indexes, and which indexes are missing. */
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { quoteName } from "../cypher/names.ts";
import { paletteFor } from "../graph/colours.ts";
import { Drawing } from "../graph/drawing.ts";
import { database } from "../server/connection.ts";
import { asProblem } from "../server/errors.ts";
import { isDark } from "../ui/theme.ts";
import { Advice } from "./advice.tsx";
import { linkTo, readSchema, type Schema } from "./read.ts";
import "./schema.css";

function Diagram({ schema }: { schema: Schema }) {
  const element = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const style = { captions: {}, size: { property: "count" } };
    const drawing = new Drawing(element.current as HTMLDivElement, schema.diagram, style, paletteFor(isDark.value), {
      onSelect: () => undefined,
      onExpand: (node) => (location.hash = linkTo(`MATCH (n:${quoteName(node.labels[0] ?? "")}) RETURN n LIMIT 25`)),
      onSettled: (elapsedMs) => element.current?.setAttribute("data-settled-after", String(elapsedMs)),
    });
    return () => drawing.remove();
  }, [schema, isDark.value]);
  return (
    <div
      class="schema-diagram"
      ref={element}
      role="img"
      aria-label="Labels and the relationships between them. The tables below list them."
    />
  );
}

function Labels({ schema }: { schema: Schema }) {
  const indexesOf = (label: string) => schema.indexes.filter((index) => index.labelsOrTypes?.includes(label));
  return (
    <table>
      <thead>
        <tr>
          <th>Label</th>
          <th class="number">Nodes</th>
          <th>Indexes</th>
        </tr>
      </thead>
      <tbody>
        {schema.labels.map(({ name, nodes }) => (
          <tr key={name}>
            <td>
              <a href={linkTo(`MATCH (n:${quoteName(name)}) RETURN n LIMIT 25`)}>{name}</a>
            </td>
            <td class="number">{nodes.toLocaleString("en")}</td>
            <td>
              {indexesOf(name)
                .map((index) => `${index.properties?.join(", ")}${index.owningConstraint ? " (unique)" : ""}`)
                .join("; ") || <span class="muted">none</span>}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Connections({ schema }: { schema: Schema }) {
  if (schema.connections.length === 0) return <p class="muted">None.</p>;
  return (
    <table>
      <thead>
        <tr>
          <th>Pattern</th>
          <th class="number">Count</th>
        </tr>
      </thead>
      <tbody>
        {schema.connections.map(({ pattern, relationships }) => (
          <tr key={pattern}>
            <td>
              <a href={linkTo(`MATCH path = ${pattern} RETURN path LIMIT 25`)}>{pattern}</a>
            </td>
            <td class="number">{relationships.toLocaleString("en")}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export default function SchemaPage() {
  const schema = useSignal<Schema | undefined>(undefined);
  const problem = useSignal("");
  useEffect(() => {
    problem.value = "";
    readSchema().then(
      (read) => (schema.value = read),
      (error: unknown) => (problem.value = asProblem(error).message),
    );
  }, [database.value]);
  if (problem.value)
    return (
      <main class="schema">
        <p class="problem" role="alert">
          {problem.value}
        </p>
      </main>
    );
  if (!schema.value)
    return (
      <main class="schema">
        <p class="muted" role="status">
          Reading…
        </p>
      </main>
    );
  if (schema.value.labels.length === 0) {
    return (
      <main class="schema">
        <p>
          “{database.value}” has no nodes yet. <a href="#query">Load the example</a> or create some.
        </p>
      </main>
    );
  }
  return (
    <main class="schema">
      <h1 class="visually-hidden">Schema</h1>
      <Diagram schema={schema.value} />
      <div class="schema-facts">
        <section>
          <h2>Labels</h2>
          <Labels schema={schema.value} />
        </section>
        <section>
          <h2>Relationships</h2>
          <Connections schema={schema.value} />
        </section>
        <Advice schema={schema.value} />
      </div>
    </main>
  );
}
