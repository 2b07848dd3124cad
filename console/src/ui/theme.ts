/** The light or dark theme, from the system or the user's choice. */
import { computed, effect, signal } from "@preact/signals";
import { persisted } from "./persisted.ts";

export type Theme = "system" | "light" | "dark";

const query = matchMedia("(prefers-color-scheme: dark)");
const systemIsDark = signal(query.matches);
query.addEventListener("change", () => (systemIsDark.value = query.matches));

export const theme = persisted<Theme>("theme", "system");
export const isDark = computed(() => (theme.value === "system" ? systemIsDark.value : theme.value === "dark"));

effect(() => {
  document.documentElement.style.colorScheme = isDark.value ? "dark" : "light";
});
