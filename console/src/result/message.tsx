/** An error message. The server marks the position with ^ on a separate line, which wrapping would misalign. */
export function Message({ text }: { text: string }) {
  const [, head, line, indent, tail] = /^([^]*\n)(.*)\n( *)\^+(\n[^]*)?$/.exec(text) ?? [];
  if (line === undefined || indent === undefined) return <code>{text}</code>;
  const characters = [...line];
  const [, word, rest] = /^([\p{L}\p{N}_]+|.?)(.*)/u.exec(characters.slice(indent.length).join("")) ?? [];
  return (
    <code>
      {head}
      {characters.slice(0, indent.length).join("")}
      <mark>{word}</mark>
      {rest}
      {tail}
    </code>
  );
}
