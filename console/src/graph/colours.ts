/** Label colours, distinguishable on light and dark backgrounds and with most kinds of colour blindness. */
const PALETTE = [
  "#3f7fc4",
  "#d9772b",
  "#3a9a6b",
  "#c0568f",
  "#8a6fc9",
  "#b39424",
  "#2f9bab",
  "#c4524d",
  "#6f8a3a",
  "#8c6d5b",
];
const WITHOUT_LABEL = "#8a939e";

const assigned = new Map<string, string>();

/** The colour of a label stays the same as long as the page is open. */
export function colourOf(label: string | undefined): string {
  if (label === undefined) return WITHOUT_LABEL;
  let colour = assigned.get(label);
  if (!colour) {
    colour = PALETTE[assigned.size % PALETTE.length] as string;
    assigned.set(label, colour);
  }
  return colour;
}

/** The remaining colours. A canvas cannot take them from the style sheet. */
export interface Palette {
  background: string;
  text: string;
  muted: string;
  line: string;
  selected: string;
}

export function paletteFor(isDark: boolean): Palette {
  return isDark
    ? { background: "#15181c", text: "#e4e7eb", muted: "#9aa5b1", line: "#667180", selected: "#f2c14e" }
    : { background: "#ffffff", text: "#20262d", muted: "#5b6672", line: "#a3adb8", selected: "#1d1f22" };
}
