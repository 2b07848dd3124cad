/** Which indexes are missing, each with the statement that creates it. */
import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { count } from "../result/outcome.ts";
import { quoteName } from "../cypher/names.ts";
import { findMissingIndexes, type MissingIndex } from "./missing_indexes.ts";
import { linkTo, type Schema } from "./read.ts";

function Missing({ label, key, example, statements }: Omit<MissingIndex, "key"> & { key: string }) {
  const create = `CREATE INDEX FOR (n:${quoteName(label)}) ON (n.${quoteName(key)})`;
  return (
    <li>
      <p>
        <b>
          {label}({key})
        </b>
        : without an index, {count(statements, "recent statement scans", "recent statements scan")} every {label}.
      </p>
      <p class="muted">
        <code>{example}</code>
      </p>
      <p>
        <a href={linkTo(create)}>{create}</a>
      </p>
    </li>
  );
}

export function Advice({ schema }: { schema: Schema }) {
  const missing = useSignal<MissingIndex[] | undefined>(undefined);
  useEffect(() => {
    void findMissingIndexes(schema).then((found) => (missing.value = found));
  }, [schema]);
  return (
    <section>
      <h2>Index suggestions</h2>
      {missing.value === undefined && (
        <p class="muted" role="status">
          Analyzing recent statements…
        </p>
      )}
      {missing.value?.length === 0 && <p>Nothing. Recent statements find their nodes quickly.</p>}
      <ul class="missing">{missing.value?.map((entry) => Missing(entry))}</ul>
    </section>
  );
}
