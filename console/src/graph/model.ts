/** The graph model for drawing. */

export interface GraphNode {
  id: string;
  labels: string[];
  properties: Record<string, unknown>;
}

export interface GraphRelationship {
  id: string;
  type: string;
  start: string;
  end: string;
  properties: Record<string, unknown>;
}

export interface GraphData {
  nodes: GraphNode[];
  relationships: GraphRelationship[];
}

/** Keys in order of preference. They are compared in lower case and without separators, so `full_name` matches too. */
const NAME_KEYS = [/^name$/, /^(?:full|display)name$/];
const PERSON_KEYS = [/^(?:first|given|fore)name$/, /^(?:last|family|sur)name$/];
const TITLE_KEYS = [/^title$/, /^label$/, /^caption$/, /name$/, /title$/, /^subject$/, /^email$/];
const IDENTIFIER_KEYS = [/^code$/, /^key$/, /^id$/];

/** The text under a node: the selected property, or else the one that most likely names it. */
export function captionOf(node: GraphNode, key: string | undefined): string {
  const value = key === undefined ? automaticCaption(node.properties) : node.properties[key];
  const text = String(value ?? node.labels[0] ?? "");
  return text.length > 30 ? `${text.slice(0, 29)}…` : text;
}

/** Prefers a name to an identifier, and an identifier to other strings, which many nodes may have in common. */
function automaticCaption(properties: Record<string, unknown>): unknown {
  const candidates = Object.entries(properties)
    .filter(([, value]) => value !== null && value !== "")
    .map(([key, value]) => ({ key: key.toLowerCase().replaceAll(/[-_ ]/g, ""), value }));
  const valuesOf = (patterns: RegExp[]) =>
    patterns
      .map((pattern) => candidates.find(({ key }) => pattern.test(key))?.value)
      .filter((value) => value !== undefined);
  return (
    valuesOf(NAME_KEYS)[0] ??
    (valuesOf(PERSON_KEYS).join(" ") || undefined) ??
    valuesOf(TITLE_KEYS)[0] ??
    valuesOf(IDENTIFIER_KEYS)[0] ??
    candidates.find(({ value }) => typeof value === "string")?.value
  );
}
