/** What stands in the place of the answer before anything has run: the way to a graph of one's own. */
import { setText, text } from "../query/editor.tsx";

const OWN_GRAPH = `// Put in names of your own, and click Run.
CREATE path = (:Person {name: 'Me'})-[:LIVES_IN]->(:Town {name: 'My town'})
RETURN path`;

export function OwnGraph() {
  if (text.value.trim()) return <p class="answer-line quiet">Click Run, and the answer appears here.</p>;
  return (
    <div class="answer-line">
      <p>Answers appear here. If a query returns nodes, the answer is a picture.</p>
      <p>
        <button onClick={() => setText(OWN_GRAPH)}>Begin a graph of your own</button>
      </p>
    </div>
  );
}
