//! Strips literals from queries so that queries differing only in literals share a plan.
//!
//! This is a small lexer for strings, numbers, names, parameters and comments. It is conservative and strips
//! a literal only if the value cannot affect the plan. It keeps:
//! - the literals of SKIP and LIMIT, because the front end checks their sign and type
//! - the version after CYPHER, which it checks too
//! - the bounds of variable-length and quantified patterns
//! - integers that do not fit into 64 bits, because their error needs the original
//! - hexadecimal and octal numbers
//! - strings with invalid escapes
//! - the key in `n['key']`, because an index may cover it
//! - everything in a statement with one of the words INDEX, CONSTRAINT, SHOW and TRANSACTIONS, or with an
//!   interpolated string
//!
//! White space and comments are dropped before the first token and after the last one. Between tokens they stay, because
//! they can be part of a column name.

use samyama_graph::Value;

use super::key::type_class;

/// The part common to all queries that share a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Template {
    text: String,
    /// The offset in `text` at which each literal was stripped, and its type class.
    pub literals: Vec<(usize, &'static str)>,
}

/// A query's text without its literals.
#[derive(Clone, Debug, Default)]
pub struct Stripped {
    pub template: Template,
    /// The values of the literals, in order.
    pub values: Vec<Value>,
    /// The positions of the literals in characters, because the front end counts characters.
    pub spans: Vec<(usize, usize)>,
    /// The same positions in bytes.
    pub byte_spans: Vec<(usize, usize)>,
    /// The character position of each token, including literals. Queries with the same key have the same
    /// token count. Empty if the query was left unchanged.
    pub tokens: Vec<usize>,
}

/// Returns an upper bound of the memory that [`strip`] needs, without lexing the text.
pub fn memory_bytes(text: &str) -> usize {
    const LITERAL_BYTES: usize = size_of::<Value>() + 4 * size_of::<(usize, usize)>();
    let token_bytes = |(before, byte): (u8, u8)| match byte {
        _ if byte.is_ascii_whitespace() || before.is_ascii_alphanumeric() && byte.is_ascii_alphanumeric() => {
            0
        }
        b'0'..=b'9' | b'\'' | b'"' => size_of::<usize>() + LITERAL_BYTES,
        _ => size_of::<usize>(),
    };
    3 * text.len() + text.bytes().zip(text.bytes().skip(1)).map(token_bytes).sum::<usize>()
}

/// Strips the literals from a query. A query that the lexer cannot handle is left unchanged.
pub fn strip(text: &str) -> Stripped {
    let mut lexer = Lexer {
        text,
        at: 0,
        characters: 0,
        out: Stripped::default(),
        previous: Previous::Other,
        keeps_literals: false,
    };
    if lexer.run() {
        lexer.out
    } else {
        Stripped { template: Template { text: text.to_owned(), literals: Vec::new() }, ..Stripped::default() }
    }
}

/// The previous token's kind, as context for the next.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Previous {
    /// `*` or `..`, after which a bound of a pattern may follow.
    Bound,
    /// `{`, after which an integer is a quantifier.
    Brace,
    /// `,` after the brace or after such an integer.
    QuantifierComma,
    /// Such an integer.
    Quantifier,
    Other,
}

struct Lexer<'a> {
    text: &'a str,
    at: usize,
    /// The number of characters before `at`.
    characters: usize,
    out: Stripped,
    previous: Previous,
    /// Whether literals are kept: from SKIP, LIMIT, OFFSET or CYPHER until the next name.
    keeps_literals: bool,
}

impl Lexer<'_> {
    /// Lexes the query. Returns false if it must be left unchanged.
    fn run(&mut self) -> bool {
        loop {
            let Some(space_bytes) = space_length(self.rest()) else { return false };
            let Some(next) = self.rest()[space_bytes..].chars().next() else { return true };
            if self.out.tokens.is_empty() {
                self.advance(space_bytes);
            } else {
                self.copy(space_bytes);
            }
            self.out.tokens.push(self.characters);
            match next {
                '\'' | '"' => self.string(next),
                '`' => self.quoted_name(),
                '$' => self.parameter(),
                '0'..='9' => self.number(),
                '.' if self.rest().starts_with("..") => self.copy_as(2, Previous::Bound),
                '.' if self.peek(1).is_some_and(|c| c.is_ascii_digit()) => self.number(),
                '*' => self.copy_as(1, Previous::Bound),
                '{' => self.copy_as(1, Previous::Brace),
                ',' if matches!(self.previous, Previous::Brace | Previous::Quantifier) => {
                    self.copy_as(1, Previous::QuantifierComma)
                }
                c if is_name_start(c) => {
                    if !self.name() {
                        return false;
                    }
                }
                // The front end treats some control characters as whitespace.
                c if c.is_control() => return false,
                c => self.copy_as(c.len_utf8(), Previous::Other),
            }
        }
    }

    fn rest(&self) -> &str {
        &self.text[self.at..]
    }

    fn peek(&self, offset: usize) -> Option<char> {
        self.rest().chars().nth(offset)
    }

    fn advance(&mut self, bytes: usize) {
        self.characters += self.text[self.at..self.at + bytes].chars().count();
        self.at += bytes;
    }

    fn copy(&mut self, bytes: usize) {
        let token = &self.text[self.at..self.at + bytes];
        self.out.template.text.push_str(token);
        self.advance(bytes);
    }

    fn copy_as(&mut self, bytes: usize, previous: Previous) {
        self.copy(bytes);
        self.previous = previous;
    }

    /// Copies a name. Returns false for keywords of statements whose literals affect the plan.
    fn name(&mut self) -> bool {
        let bytes = self.rest().find(|c: char| !is_name_part(c)).unwrap_or(self.rest().len());
        let word = &self.rest()[..bytes];
        let is = |keyword: &str| word.eq_ignore_ascii_case(keyword);
        // `iterate`: the front end reads the queries that are arguments of apoc.periodic.iterate.
        if ["INDEX", "CONSTRAINT", "SHOW", "TRANSACTIONS", "ITERATE"].into_iter().any(is) {
            return false;
        }
        if is("S") && self.rest()[bytes..].starts_with(['\'', '"']) {
            return false;
        }
        self.keeps_literals = is("SKIP") || is("LIMIT") || is("OFFSET") || is("CYPHER");
        self.copy_as(bytes, Previous::Other);
        true
    }

    fn quoted_name(&mut self) {
        let bytes = self.rest()[1..].find('`').map_or(self.rest().len(), |found| found + 2);
        self.copy_as(bytes, Previous::Other);
    }

    fn parameter(&mut self) {
        self.copy(1);
        if self.peek(0) == Some('`') {
            return self.quoted_name();
        }
        let bytes = self.rest().find(|c: char| !is_name_part(c)).unwrap_or(self.rest().len());
        self.copy_as(bytes, Previous::Other);
        self.keeps_literals = false;
    }

    fn number(&mut self) {
        let (bytes, is_float) = number_length(self.rest());
        let literal = &self.rest()[..bytes];
        let has_suffix = self.rest()[bytes..].starts_with(is_name_part);
        let bound = matches!(self.previous, Previous::Bound | Previous::Brace | Previous::QuantifierComma)
            || self.rest()[bytes..].trim_start().starts_with("..");
        // Numbers with underscores are rare, and are left to the front end.
        let value = if has_suffix || literal.contains('_') || (bound && !is_float) || self.keeps_literals {
            None
        } else if is_float {
            literal.parse::<f64>().ok().filter(|float| float.is_finite()).map(Value::Float)
        } else if literal.len() > 1 && literal.starts_with('0') {
            // This is an octal number in old Cypher, and an error or a decimal number in new Cypher. The
            // front end decides.
            None
        } else {
            literal.parse::<i64>().ok().map(Value::Integer)
        };
        let quantifier = matches!(self.previous, Previous::Brace | Previous::QuantifierComma);
        match value {
            Some(value) => self.extract(bytes, value),
            None => {
                let name_part = self.rest()[bytes..]
                    .find(|c: char| !is_name_part(c))
                    .unwrap_or(self.rest().len() - bytes);
                self.copy(bytes + name_part);
            }
        }
        self.previous = if quantifier { Previous::Quantifier } else { Previous::Other };
    }

    fn string(&mut self, quote: char) {
        let (bytes, value) = string_value(self.rest(), quote);
        let is_key =
            self.text[..self.at].strip_suffix('[').is_some_and(|before| before.ends_with(is_name_part))
                && self.rest()[bytes..].starts_with(']');
        match value {
            Some(value) if !self.keeps_literals && !is_key => self.extract(bytes, Value::from(value)),
            _ => self.copy(bytes),
        }
        self.previous = Previous::Other;
    }

    fn extract(&mut self, bytes: usize, value: Value) {
        let (start, first) = (self.at, self.characters);
        self.advance(bytes);
        self.out.template.literals.push((self.out.template.text.len(), type_class(&value)));
        self.out.values.push(value);
        self.out.byte_spans.push((start, self.at));
        self.out.spans.push((first, self.characters));
    }
}

/// Returns the length of leading whitespace and comments, or None for an unterminated comment.
fn space_length(text: &str) -> Option<usize> {
    let mut rest = text;
    loop {
        rest = rest.trim_start();
        if let Some(comment) = rest.strip_prefix("//") {
            rest = comment.split_once(['\r', '\n']).map_or("", |(_, after)| after);
        } else if let Some(comment) = rest.strip_prefix("/*") {
            rest = comment.split_once("*/")?.1;
        } else {
            return Some(text.len() - rest.len());
        }
    }
}

fn is_name_start(c: char) -> bool {
    c.is_alphabetic() || c == '_'
}

fn is_name_part(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Returns the length of the leading number, and whether it is a float. In `1..3` that number is the integer
/// 1.
fn number_length(text: &str) -> (usize, bool) {
    let is_digit = |byte: &u8| byte.is_ascii_digit() || *byte == b'_';
    let digits = |from: usize| match text.as_bytes().get(from) {
        Some(first) if first.is_ascii_digit() => text[from..].bytes().take_while(is_digit).count(),
        _ => 0,
    };
    let mut end = digits(0);
    let mut is_float = false;
    if text[end..].starts_with('.') && digits(end + 1) > 0 {
        end += 1 + digits(end + 1);
        is_float = true;
    }
    if text[end..].starts_with(['e', 'E']) {
        let sign = usize::from(text[end + 1..].starts_with(['+', '-']));
        let exponent = digits(end + 1 + sign);
        if exponent > 0 {
            end += 1 + sign + exponent;
            is_float = true;
        }
    }
    (end, is_float)
}

/// Returns the leading string literal's length, including quotes, and its value. The value is None if it is
/// unterminated or has an invalid escape.
fn string_value(text: &str, quote: char) -> (usize, Option<String>) {
    let mut value = String::new();
    let mut characters = text.char_indices().skip(1);
    let mut valid = true;
    while let Some((at, c)) = characters.next() {
        if c == quote {
            return (at + 1, valid.then_some(value));
        }
        if c != '\\' {
            value.push(c);
            continue;
        }
        match characters.next().map(|(_, escape)| escape) {
            Some('u') => {}
            Some(escape) => {
                match unescape(escape) {
                    Some(plain) => value.push(plain),
                    // An unknown escape is kept verbatim: `'\d'` is a backslash and a d.
                    None => value.extend(['\\', escape]),
                }
                continue;
            }
            None => break,
        }
        let code = text.get(at + 2..at + 6).filter(|hex| hex.bytes().all(|b| b.is_ascii_hexdigit()));
        // The compiler rejects an escaped backslash.
        valid &= !code.is_some_and(|hex| hex.eq_ignore_ascii_case("005c"));
        match code.and_then(|hex| u32::from_str_radix(hex, 16).ok()).and_then(char::from_u32) {
            Some(character) => {
                value.push(character);
                characters.nth(3);
            }
            None => valid = false,
        }
    }
    (text.len(), None)
}

fn unescape(escape: char) -> Option<char> {
    match escape {
        '\\' | '\'' | '"' => Some(escape),
        'b' => Some('\u{8}'),
        'f' => Some('\u{c}'),
        'n' => Some('\n'),
        'r' => Some('\r'),
        't' => Some('\t'),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(text: &str) -> String {
        let stripped = strip(text);
        for ((start, end), (first, last)) in stripped.byte_spans.iter().zip(&stripped.spans) {
            assert_eq!(
                text[*start..*end].chars().count(),
                last - first,
                "spans in bytes and characters differ in {text}"
            );
        }
        format!("{:?}", stripped.values)
    }

    #[test]
    fn queries_differing_in_literals_share_a_key() {
        assert_eq!(
            values("MATCH (n {id: 1, x: 2.5}) WHERE n.s = 'é\\n' RETURN 7"),
            r#"[Integer(1), Float(2.5), String("é\n"), Integer(7)]"#
        );
        assert_eq!(values(r"RETURN 'C:\dir\u0021\`\U'"), r#"[String("C:\\dir!\\`\\U")]"#);
        let same = [
            ("RETURN 1", " RETURN 22 // comment"),
            ("RETURN 'a'", "/* x */ RETURN \"b\""),
            ("RETURN 1e3", "RETURN .5"),
        ];
        for (a, b) in same {
            assert_eq!(strip(a).template, strip(b).template, "{a} and {b}");
        }
    }

    #[test]
    fn types_are_part_of_the_key() {
        let keys: Vec<Template> =
            ["RETURN [1]", "RETURN [1.0]", "RETURN ['a']", "RETURN [null]"].map(|t| strip(t).template).into();
        for (i, key) in keys.iter().enumerate() {
            assert!(!keys[i + 1..].contains(key), "{key:?} stands for two types");
        }
    }

    #[test]
    fn literals_that_affect_the_plan_are_kept() {
        for text in [
            "MATCH (a)-[*1..3]->(b)",
            "MATCH (a)-[:T*2]->(b)",
            "MATCH (a)-[*..5]->(b)",
            "MATCH ((a)-->(b)){1,3}",
            "MATCH ((a)-->(b)){,3}",
            "RETURN 1 /* open",
            "MATCH (n) RETURN n SKIP 5 LIMIT 10",
            "CYPHER 25 MATCH (n) RETURN n",
            "RETURN 9223372036854775808",
            "RETURN 0x1F",
            "RETURN 017",
            "RETURN 1abc",
            "RETURN 1_000",
            "RETURN 1_0.25",
            "RETURN 1.2_5e1_0",
            "RETURN 1_",
            "RETURN 'bad \\u12'",
            "RETURN 'open",
            "CREATE INDEX i FOR (n:L) ON (n.k) OPTIONS {a: 'b'}",
            "MATCH (n:`a 1 'x'`) RETURN n.`2`, $1, $`3`, a1",
            "RETURN 1\u{11}",
        ] {
            assert_eq!(values(text), "[]", "{text}");
        }
    }

    #[test]
    fn arbitrary_input_does_not_panic() {
        let fragments = [
            "'", "\"", "`", "1", "_", ".", "..", "*", "{", "}", ",", "e", "$", "\\u00e9", "\\", "/*", "*/",
            "//", "é", " ", "\n", "LIMIT",
        ];
        let mut seed = 7u64;
        for _ in 0..20_000 {
            let mut text = String::new();
            for _ in 0..8 {
                seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                text.push_str(fragments[(seed >> 33) as usize % fragments.len()]);
            }
            values(&text);
        }
    }
}
