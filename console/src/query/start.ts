/** Runs the editor's content with the current parameters. */
import { results, showError, run } from "./results.ts";
import { underlineError, text } from "./editor.tsx";
import { parametersProblem, readParameters } from "./parameters.ts";

export async function runText(statements = text.value): Promise<void> {
  await readParameters();
  if (parametersProblem.value) {
    showError(statements, `Nothing was run, because the parameters are invalid: ${parametersProblem.value}`);
    return;
  }
  await run(statements);
  const failed = results.value.find((result) => result.state === "failed");
  if (failed) underlineError(failed);
}
