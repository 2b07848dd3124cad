/** Quotes a label, type or property key for use in a statement. */
export function quoteName(name: string): string {
  if (/^[\p{L}_][\p{L}\p{N}_]*$/u.test(name)) return name;
  // A backslash could begin the escape of another character.
  return `\`${name.replaceAll("`", "``").replaceAll("\\", "\\u005C")}\``;
}
