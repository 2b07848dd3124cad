/** The placeholder shown before the first query, with a template for creating a graph. */
import { setText, text } from "../query/editor.tsx";

const OWN_GRAPH = `// Put in names of your own, and click Run.
CREATE path = (:Person {name: 'Me'})-[:LIVES_IN]->(:Town {name: 'My town'})
RETURN path`;

export function OwnGraph() {
  if (text.value.trim()) return <p class="result-line muted">Click Run to see the result.</p>;
  return (
    <div class="result-line">
      <p>Results appear here. If a query returns nodes, they are drawn as a graph.</p>
      <p>
        <button onClick={() => setText(OWN_GRAPH)}>Create your own graph</button>
      </p>
    </div>
  );
}
