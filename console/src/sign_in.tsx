/** The login form, including a required password change. */
import { useSignal } from "@preact/signals";
import type { TargetedSubmitEvent } from "preact";
import { type Login, openDriver, signIn } from "./server/connection.ts";
import { asProblem, isUnreachable, type Problem } from "./server/errors.ts";
import type { NodeSettings } from "./server/settings.ts";

async function changePassword(settings: NodeSettings, { user, password }: Login, next: string): Promise<void> {
  const driver = openDriver(settings.bolt, { user, password });
  const session = driver.session({ database: "system" });
  try {
    await session.run("ALTER CURRENT USER SET PASSWORD FROM $old TO $new", { old: password, new: next });
  } finally {
    await session.close();
    await driver.close();
  }
}

function explain(problem: Problem, settings: NodeSettings): string {
  if (isUnreachable(problem))
    return `No Bolt connection to ${settings.bolt}. Can this machine reach that port?\n${problem.message}`;
  return problem.message;
}

export function SignIn({ settings }: { settings: NodeSettings }) {
  const message = useSignal("");
  const isBusy = useSignal(false);
  const expired = useSignal<Login | undefined>(undefined);

  const submit = async (event: TargetedSubmitEvent<HTMLFormElement>) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget);
    const field = (name: string) => String(fields.get(name) ?? "");
    isBusy.value = true;
    message.value = "";
    let login = expired.value ?? { user: field("user"), password: field("password") };
    try {
      if (expired.value) {
        await changePassword(settings, login, field("next"));
        login = { ...login, password: field("next") };
      }
      await signIn(settings, login);
    } catch (error) {
      const problem = asProblem(error);
      if (problem.code.endsWith("CredentialsExpired")) expired.value = login;
      else message.value = explain(problem, settings);
    }
    isBusy.value = false;
  };

  return (
    <main>
      <form class="sign-in" onSubmit={submit}>
        <h1>{expired.value ? "Choose a new password" : "Sign in"}</h1>
        {expired.value ? (
          <>
            <p class="muted">The password of {expired.value.user} must be changed.</p>
            <label key="next">
              New password
              <input name="next" type="password" autocomplete="new-password" required minLength={8} autofocus />
            </label>
          </>
        ) : (
          <>
            <label>
              User
              <input name="user" autocomplete="username" defaultValue="neo4j" required />
            </label>
            <label key="password">
              Password
              <input name="password" type="password" autocomplete="current-password" autofocus />
            </label>
          </>
        )}
        {message.value && (
          <p class="problem" role="alert">
            {message.value}
          </p>
        )}
        <button class="main" disabled={isBusy.value}>
          {isBusy.value ? "Signing in…" : expired.value ? "Change password" : "Sign in"}
        </button>
        <p class="muted">
          Samyama {settings.version}, node {settings.node}
        </p>
      </form>
    </main>
  );
}
