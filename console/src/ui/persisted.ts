/** Signals that are persisted in browser storage. */
import { type Signal, effect, signal } from "@preact/signals";

export function persisted<T>(name: string, initial: T): Signal<T> {
  const key = `samyama.${name}`;
  const value = signal<T>(read(key) ?? initial);
  effect(() => {
    try {
      localStorage.setItem(key, JSON.stringify(value.value));
    } catch {
      // Storage may be disabled. The value is then lost on reload.
    }
  });
  return value;
}

function read<T>(key: string): T | undefined {
  try {
    const text = localStorage.getItem(key);
    return text === null ? undefined : (JSON.parse(text) as T);
  } catch {
    return undefined;
  }
}
