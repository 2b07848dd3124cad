/** Cypher syntax highlighting: a line-based tokenizer and token styles. */
import { HighlightStyle, StreamLanguage, type StringStream, syntaxHighlighting } from "@codemirror/language";
import { tags } from "@lezer/highlight";

const KEYWORDS = new Set(
  `ACCESS ACTIVE ADD ADMIN ALIAS ALL ALTER AND ANY AS ASC ASCENDING ASSIGN BY CALL CASE CHANGE COLLECT COMMANDS CONCURRENT
  CONSTRAINT CONSTRAINTS CONTAINS COUNT CREATE CSV CURRENT DATABASE DATABASES DELETE DENY DESC DESCENDING DETACH DISTINCT DROP
  EACH ELSE END ENDS ERROR EXISTS EXPLAIN FAIL FALSE FIELDTERMINATOR FINISH FOR FOREACH FROM FULLTEXT FUNCTIONS GRANT HEADERS
  HOME IF IN INDEX INDEXES IS KEY LIMIT LOAD MATCH MERGE NODE NODES NONE NORMALIZED NOT NULL OF OFFSET ON OPTIONAL OPTIONS OR
  ORDER PASSWORD POINT PRIVILEGES PROCEDURES PROFILE RANGE REL RELATIONSHIP RELATIONSHIPS REMOVE RENAME REPLACE REQUIRE
  REQUIRED RETURN REVOKE ROLE ROLES ROWS SERVERS SET SETTINGS SHORTEST SHOW SINGLE SKIP START STARTS STATUS STOP SUSPENDED
  TERMINATE TEXT THEN TO TRANSACTION TRANSACTIONS TRUE TYPED UNION UNIQUE UNWIND USE USER USERS USING VECTOR WHEN WHERE WITH
  XOR YIELD`.split(/\s+/),
);

interface State {
  inComment: boolean;
  /** Whether the last token was a colon, after which a label or a type follows. */
  afterColon: boolean;
}

function readToken(stream: StringStream, state: State): string | null {
  if (state.inComment || stream.match("/*")) {
    state.inComment = !stream.match(/^[\s\S]*?\*\//);
    if (state.inComment) stream.skipToEnd();
    return "comment";
  }
  if (stream.eatSpace()) return null;
  if (stream.match("//")) {
    stream.skipToEnd();
    return "comment";
  }
  const afterColon = state.afterColon;
  state.afterColon = false;
  if (stream.match(/^"(?:[^"\\]|\\.)*"?/) || stream.match(/^'(?:[^'\\]|\\.)*'?/)) return "string";
  if (stream.match(/^\$(?:[\p{L}\p{N}_]+|`[^`]*`)/u)) return "atom";
  if (stream.match(/^\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/)) return "number";
  if (stream.match(/^`[^`]*`?/)) return afterColon ? "typeName" : "variableName";
  const word = stream.match(/^[\p{L}_][\p{L}\p{N}_]*/u) as RegExpMatchArray | null;
  if (word) {
    if (afterColon) return "typeName";
    if (stream.match(/^\s*\(/, false) && !KEYWORDS.has(word[0].toUpperCase())) return "function";
    return KEYWORDS.has(word[0].toUpperCase()) ? "keyword" : "variableName";
  }
  const character = stream.next();
  state.afterColon = character === ":" || ((character === "|" || character === "&" || character === "!") && afterColon);
  return null;
}

const language = StreamLanguage.define<State>({
  name: "cypher",
  startState: () => ({ inComment: false, afterColon: false }),
  token: readToken,
  tokenTable: { function: tags.function(tags.variableName) },
  languageData: {
    commentTokens: { line: "//", block: { open: "/*", close: "*/" } },
    closeBrackets: { brackets: ["(", "[", "{", "'", '"', "`"] },
  },
});

const style = HighlightStyle.define([
  { tag: tags.keyword, color: "var(--code-keyword)" },
  { tag: tags.string, color: "var(--code-text)" },
  { tag: [tags.number, tags.atom], color: "var(--code-number)" },
  { tag: tags.typeName, color: "var(--code-label)" },
  { tag: tags.function(tags.variableName), color: "var(--code-function)" },
  { tag: tags.comment, color: "var(--muted)", fontStyle: "italic" },
]);

export const cypherHighlighting = [language, syntaxHighlighting(style)];
