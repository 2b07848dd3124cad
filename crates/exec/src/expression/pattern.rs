//! Translates Java regular expressions, as used by `=~`, to the syntax of the `regex` crate.
//!
//! The two syntaxes look alike but differ in meaning. In Java, `\w`, `\d`, `\s` and `(?i)` only apply to
//! ASCII characters, and a dot matches no line terminator, whereas in `regex` it only excludes `\n`. So every
//! part is rewritten to preserve Java semantics. Flags are applied during the translation and are not passed
//! on.
//!
//! Features that `regex` does not support because they need more than linear time (look-around,
//! back-references, possessive quantifiers) are rejected with an error that names them. Invalid Java syntax
//! is an error too.

use std::iter::Peekable;
use std::str::Chars;
use std::sync::Arc;

use regex::bytes::{Regex, RegexBuilder};

use super::pattern_class::{ClassItem, property_class, shorthand};
use super::pattern_cost::PatternCost;
use super::pattern_subject::{LineEnding, MARKER, TRAILER};
use crate::limits::{
    INLINE_OPERAND_LENGTH_MAX, INLINE_REGEX_BYTES_MAX, REGEX_BYTES_MAX, REGEX_TEXT_BYTES_MAX,
    REGEX_UNICODE_SETS_MAX,
};

/// Java pattern flags. `unicode_case` only matters together with `ignore_case`.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Flags {
    pub ignore_case: bool,
    pub unicode_case: bool,
    pub unicode_classes: bool,
    dot_all: bool,
    multi_line: bool,
    unix_lines: bool,
    comments: bool,
}

impl Flags {
    fn set(&mut self, letter: char, value: bool) -> Result<(), String> {
        match letter {
            'i' => self.ignore_case = value,
            'u' => self.unicode_case = value,
            // In Java, Unicode classes also turn on Unicode case folding.
            'U' => (self.unicode_classes, self.unicode_case) = (value, value || self.unicode_case),
            's' => self.dot_all = value,
            'm' => self.multi_line = value,
            'd' => self.unix_lines = value,
            'x' => self.comments = value,
            'c' => {}
            other => return Err(format!("unknown inline modifier `{other}`")),
        }
        Ok(())
    }
}

/// Java's line terminators, as character class members.
const LINE_TERMINATORS: &str = r"\n\r\x{85}\x{2028}\x{2029}";

/// Escapes a character for `regex`, inside or outside a character class.
pub(super) fn literal(c: char) -> String {
    if c.is_alphanumeric() { c.to_string() } else { format!("\\x{{{:X}}}", u32::from(c)) }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum MatchMode {
    /// Match the whole string.
    Whole,
    /// Search within a string, capturing groups.
    Search,
}

#[derive(Debug)]
pub(crate) struct CompiledPattern {
    pub regex: Arc<Regex>,
    pub cost: PatternCost,
    /// Line breaks at which a multi-line anchor of the pattern would not behave as in Java.
    pub unsupported_line_breaks: &'static [char],
}

/// Compiles a pattern or returns an error message.
pub(crate) fn compile(java: &str, mode: MatchMode, ending: LineEnding) -> Result<CompiledPattern, String> {
    build(&translate(java, mode, ending)?, REGEX_BYTES_MAX).map_err(|error| error.to_string())
}

/// Estimates the peak memory that [`compile`] needs: a syntax tree, and an automaton for each direction.
pub(crate) fn compilation_bytes(java: &str) -> usize {
    512 * java.len().min(REGEX_TEXT_BYTES_MAX) + 2 * REGEX_BYTES_MAX
}

/// Like [`compile`], but returns None if the pattern is invalid or would take more than a few milliseconds.
pub(crate) fn try_compile_inline(java: &str, mode: MatchMode, ending: LineEnding) -> Option<CompiledPattern> {
    if java.len() > INLINE_OPERAND_LENGTH_MAX {
        return None;
    }
    let translated = translate(java, mode, ending).ok().filter(|output| output.unicode_sets <= 1)?;
    build(&translated, INLINE_REGEX_BYTES_MAX).ok()
}

fn build(translated: &Translator<'_>, bytes_max: usize) -> Result<CompiledPattern, regex::Error> {
    let pattern = match translated.mode {
        MatchMode::Whole => &format!(r"\A(?:{}){}", translated.out, translated.past_markers(r"\z")),
        MatchMode::Search => &translated.out,
    };
    let regex = RegexBuilder::new(pattern).line_terminator(MARKER).size_limit(bytes_max).build()?;
    Ok(CompiledPattern {
        regex: Arc::new(regex),
        cost: PatternCost::estimate(pattern)?,
        unsupported_line_breaks: translated.unsupported_line_breaks,
    })
}

/// Translates a pattern to `regex` syntax or returns an error message.
fn translate(java: &str, mode: MatchMode, ending: LineEnding) -> Result<Translator<'_>, String> {
    if java.len() > REGEX_TEXT_BYTES_MAX {
        return Err(format!("it is longer than {REGEX_TEXT_BYTES_MAX} bytes"));
    }
    let mut translator = Translator {
        rest: java.chars().peekable(),
        flags: Flags::default(),
        depth: 0,
        unicode_sets: 0,
        unsupported_line_breaks: &[],
        mode,
        ending,
        out: String::new(),
    };
    // The flags that applied before each open group.
    let mut outer = Vec::new();
    // Whether a quantifier may follow.
    let mut has_atom = false;
    while let Some(c) = translator.next_significant() {
        has_atom = match c {
            '(' => {
                let before = translator.flags;
                if translator.open_group()? {
                    outer.push(before);
                }
                false
            }
            ')' => {
                translator.flags = outer.pop().ok_or("unmatched closing ')'")?;
                translator.out.push(')');
                true
            }
            '|' => {
                translator.out.push('|');
                false
            }
            '*' | '+' | '?' | '{' if has_atom => {
                translator.quantifier(c)?;
                false
            }
            '*' | '+' | '?' => return Err(format!("dangling meta character '{c}'")),
            '{' => return Err("illegal repetition".to_owned()),
            c => {
                translator.atom(c)?;
                true
            }
        };
    }
    if outer.is_empty() { Ok(translator) } else { Err("unclosed group".to_owned()) }
}

#[derive(Debug)]
pub(super) struct Translator<'p> {
    pub rest: Peekable<Chars<'p>>,
    pub flags: Flags,
    /// The number of open character classes.
    pub depth: usize,
    /// The number of expensive Unicode sets so far.
    unicode_sets: usize,
    mode: MatchMode,
    unsupported_line_breaks: &'static [char],
    ending: LineEnding,
    out: String,
}

impl Translator<'_> {
    /// Consumes the next character if it is `expected`, and returns whether it did.
    pub(super) fn take(&mut self, expected: char) -> bool {
        self.rest.next_if_eq(&expected).is_some()
    }

    /// Counts an expensive Unicode set, and fails if there are too many.
    pub(super) fn count_unicode_set(&mut self) -> Result<(), String> {
        self.unicode_sets += 1;
        if self.unicode_sets > REGEX_UNICODE_SETS_MAX {
            return Err(format!(
                "it has more than {REGEX_UNICODE_SETS_MAX} Unicode properties and character classes under `(?iu)`: repeat one with `{{n}}`"
            ));
        }
        Ok(())
    }

    /// Returns the next character. With the flag `x`, skips white space and comments.
    pub(super) fn next_significant(&mut self) -> Option<char> {
        loop {
            let c = self.rest.next()?;
            if !self.flags.comments || !(c.is_ascii_whitespace() || c == '#') {
                return Some(c);
            }
            if c == '#' {
                self.rest.by_ref().find(|c| matches!(c, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}'));
            }
        }
    }

    /// Reads the part after a `(`. Returns false if it only sets flags, as in `(?i)`, and so opens no group.
    fn open_group(&mut self) -> Result<bool, String> {
        let captures = self.mode == MatchMode::Search;
        if !self.take('?') {
            self.out.push_str(if captures { "(" } else { "(?:" });
            return Ok(true);
        }
        match self.rest.peek() {
            Some('=' | '!') => return Err("look-ahead is not supported".to_owned()),
            Some('>') => return Err("atomic groups `(?>` are not supported: use `(?:`".to_owned()),
            Some('<') => {
                self.rest.next();
                if matches!(self.rest.peek(), Some('=' | '!')) {
                    return Err("look-behind is not supported".to_owned());
                }
                let name: String =
                    std::iter::from_fn(|| self.rest.next_if(char::is_ascii_alphanumeric)).collect();
                if !self.take('>') {
                    return Err("unclosed group name".to_owned());
                }
                self.out.push_str(&if captures { format!("(?<{name}>") } else { "(?:".to_owned() });
                return Ok(true);
            }
            _ => {}
        }
        let mut value = true;
        loop {
            match self.rest.next() {
                Some('-') => value = false,
                Some(')') => return Ok(false),
                Some(':') => {
                    self.out.push_str("(?:");
                    return Ok(true);
                }
                Some(letter) => self.flags.set(letter, value)?,
                None => return Err("unclosed group".to_owned()),
            }
        }
    }

    fn quantifier(&mut self, c: char) -> Result<(), String> {
        self.out.push(c);
        if c == '{' {
            let bounds: String = std::iter::from_fn(|| self.rest.next_if(|c| *c != '}')).collect();
            let (min, max) = bounds.split_once(',').unwrap_or((&bounds, ""));
            let is_number = |text: &str| text.bytes().all(|digit| digit.is_ascii_digit());
            if !self.take('}') || min.is_empty() || !is_number(min) || !is_number(max) {
                return Err("illegal repetition".to_owned());
            }
            self.out.push_str(&format!("{bounds}}}"));
        }
        if self.take('+') {
            return Err(
                "possessive quantifiers such as `*+` are not supported: remove the last `+`".to_owned()
            );
        }
        if self.take('?') {
            self.out.push('?');
        }
        Ok(())
    }

    /// Translates an atom, which a quantifier may follow.
    fn atom(&mut self, c: char) -> Result<(), String> {
        let text = match c {
            '.' if self.flags.dot_all => "(?s:.)".to_owned(),
            '.' if self.flags.unix_lines => r"[^\n]".to_owned(),
            '.' => format!("[^{LINE_TERMINATORS}]"),
            '$' if self.flags.unix_lines && self.ending == LineEnding::Marked => self.end_anchor()?,
            '^' | '$' if self.flags.multi_line => self.line_anchor(c).to_owned(),
            '^' => r"\A".to_owned(),
            '$' => self.end_anchor()?,
            '[' => self.class()?,
            '\\' => return self.escape(),
            c => self.fold_case(&literal(c), c),
        };
        self.push_atom(&text);
        Ok(())
    }

    fn push_atom(&mut self, atom: &str) {
        self.out.push_str(&self.past_markers(atom));
    }

    fn past_markers(&self, atom: &str) -> String {
        if self.ending == LineEnding::Marked {
            format!(r"(?:(?-u:[\x{MARKER:X}\x{TRAILER:X}])??{atom})")
        } else {
            atom.to_owned()
        }
    }

    /// Translates `^` or `$` under the flag `m`.
    fn line_anchor(&mut self, anchor: char) -> &'static str {
        const UNSUPPORTED: [char; 4] = ['\u{85}', '\u{2028}', '\u{2029}', '\r'];
        let count = self.unsupported_line_breaks.len().max(3 + usize::from(self.flags.unix_lines));
        self.unsupported_line_breaks = &UNSUPPORTED[..count];
        match (anchor, self.ending) {
            ('$', _) => "(?:(?mR:$)|(?m:$))",
            (_, LineEnding::Ordinary) => "(?mR:^)",
            (_, LineEnding::Empty) => "[a&&b]",
            // Before a word, another character or the marker: anywhere but before the trailer.
            (_, LineEnding::Marked) => r"(?:(?mR:^)(?:\b{start}|\b{end-half}|(?m:$)))",
        }
    }

    /// Translates `$` and `\Z`.
    fn end_anchor(&self) -> Result<String, String> {
        if self.ending == LineEnding::Marked && self.flags.unix_lines {
            return Err(
                r"under `(?d)`, `$` is not supported before a final line break: use `\n?\z`".to_owned()
            );
        }
        Ok(if self.ending == LineEnding::Marked { "(?m:$)" } else { r"\z" }.to_owned())
    }

    /// Translates a character, applying case folding if enabled.
    fn fold_case(&self, text: &str, c: char) -> String {
        match self.flags {
            Flags { ignore_case: true, unicode_case: true, .. } => format!("(?i:{text})"),
            Flags { ignore_case: true, .. } if c.is_ascii_alphabetic() => {
                format!("[{}{}]", c.to_ascii_lowercase(), c.to_ascii_uppercase())
            }
            _ => text.to_owned(),
        }
    }

    /// Translates an escape sequence outside a character class. Starts after the backslash.
    fn escape(&mut self) -> Result<(), String> {
        let c = *self.rest.peek().ok_or("trailing backslash")?;
        let text = match c {
            // `\B` never matches next to a byte that is not UTF-8.
            'B' if self.ending == LineEnding::Marked => r"(?:\B|(?m:$)\b{start-half}|\z)".to_owned(),
            'b' | 'B' => format!("\\{c}"),
            'A' | 'G' => r"\A".to_owned(),
            'z' => r"\z".to_owned(),
            'Z' => self.end_anchor()?,
            'R' => format!(r"(?:\r\n|[{LINE_TERMINATORS}\x0B\f])"),
            'Q' => {
                self.rest.next();
                return self.quoted();
            }
            '1'..='9' | 'k' => return Err("back-references are not supported".to_owned()),
            _ => {
                let text = match self.escaped_item()? {
                    ClassItem::Character(c) => self.fold_case(&literal(c), c),
                    ClassItem::Set(set) => format!("[{set}]"),
                };
                self.push_atom(&text);
                return Ok(());
            }
        };
        self.rest.next();
        self.push_atom(&text);
        Ok(())
    }

    /// Copies all characters up to `\E` literally.
    fn quoted(&mut self) -> Result<(), String> {
        while let Some(c) = self.rest.next() {
            if c == '\\' && self.take('E') {
                break;
            }
            let text = self.fold_case(&literal(c), c);
            self.push_atom(&text);
        }
        Ok(())
    }

    /// Reads an escape sequence after its backslash. Returns a character, or a set of characters in the
    /// notation used inside a character class.
    pub(super) fn escaped_item(&mut self) -> Result<ClassItem, String> {
        let c = self.rest.next().ok_or("trailing backslash")?;
        Ok(ClassItem::Character(match c {
            't' => '\t',
            'n' => '\n',
            'r' => '\r',
            'f' => '\u{c}',
            'a' => '\u{7}',
            'e' => '\u{1b}',
            '0' => self.number(8, 3)?,
            'x' if self.take('{') => {
                let c = self.number(16, 6)?;
                if self.take('}') { c } else { return Err("unclosed hexadecimal escape sequence".to_owned()) }
            }
            'x' => self.number(16, 2)?,
            'u' => self.number(16, 4)?,
            'c' => {
                let control = self.rest.next().ok_or("illegal control escape sequence")?;
                char::from_u32(u32::from(control) ^ 64).ok_or("illegal control escape sequence")?
            }
            'p' | 'P' => {
                self.count_unicode_set()?;
                let name = self.property_name()?;
                return property_class(&name, c == 'P', self.flags).map(ClassItem::Set);
            }
            c if c.is_ascii_alphabetic() => {
                if self.flags.unicode_classes {
                    self.count_unicode_set()?;
                }
                let set = shorthand(c, self.flags);
                let unknown = || format!(r"the escape sequence `\{c}` is not supported");
                return set.map(ClassItem::Set).ok_or_else(unknown);
            }
            c => c,
        }))
    }

    /// Reads the code of a character: up to `digits_max` digits.
    fn number(&mut self, radix: u32, digits_max: usize) -> Result<char, String> {
        let mut number = None;
        for _ in 0..digits_max {
            let Some(digit) = self.rest.peek().and_then(|c| c.to_digit(radix)) else { break };
            self.rest.next();
            number = Some(number.unwrap_or(0) * radix + digit);
        }
        number.and_then(char::from_u32).ok_or_else(|| "illegal code point".to_owned())
    }

    /// Reads the name of a character property after `\p`, for example `L` or `{Lu}`.
    fn property_name(&mut self) -> Result<String, String> {
        if !self.take('{') {
            return self.rest.next().map(String::from).ok_or_else(|| "unclosed character family".to_owned());
        }
        let name: String = std::iter::from_fn(|| self.rest.next_if(|c| *c != '}')).collect();
        if self.take('}') { Ok(name) } else { Err("unclosed character family".to_owned()) }
    }
}

#[cfg(test)]
mod tests {
    use super::{LineEnding, MatchMode, Translator, compile};

    fn translate(java: &str) -> Result<Translator<'_>, String> {
        super::translate(java, MatchMode::Whole, LineEnding::Ordinary)
    }

    fn matches(text: &str, java: &str) -> Result<bool, String> {
        Ok(compile(java, MatchMode::Whole, LineEnding::Ordinary)?.regex.is_match(text.as_bytes()))
    }

    /// Expected results are from Neo4j 5.26.
    #[test]
    fn patterns_follow_java_semantics() {
        let table = [
            ("é", r"\w", false),
            ("é", r"(?U)\w", true),
            ("٣", r"\d", false),
            ("\u{a0}", r"\s", false),
            ("é", r"[^\w]", true),
            ("é", r"[^\W]", false),
            ("É", "(?i)é", false),
            ("É", "(?iu)é", true),
            ("É", "(?i)[é-ü]", false),
            ("Z", "(?i)[a-z]", true),
            ("AB", "(?i)a(?-i)b", false),
            ("a\rb", "a.b", false),
            ("a\nb", "(?s)a.b", true),
            ("a\rb", "(?d)a.b", true),
            ("a", r"a\Z", true),
            ("É", r"\p{Upper}", false),
            ("É", r"\p{Lu}", true),
            ("+", r"\p{Punct}", true),
            ("α", r"\p{IsGreek}", true),
            ("5", r"\p{Alnum}", true),
            ("E", r"\P{Lower}", true),
            (":", "[[:alpha:]]", true),
            ("-", "[a-c--b]", true),
            ("~", "[a~~b]", true),
            ("-", r"[\w-x]", true),
            ("b", "[a-z&&[^aeiou]]", true),
            ("a", "[a-z&&[^aeiou]]", false),
            ("y", "[a-c[x-z]]", true),
            ("]", "[]a]", true),
            ("a.b", r"\Qa.b\E", true),
            ("axb", r"\Qa.b\E", false),
            ("A", r"\0101", true),
            ("\u{1}", r"\cA", true),
            ("\r\n", r"\R", true),
            ("ab", "(?x)a b # both", true),
            ("<", r"\<", true),
            ("aa", "(?<name>a)a", true),
            ("test@example.com", r"^[\w.+-]+@[\w-]+\.[\w.-]+$", true),
            ("}", "}", true),
            ("B", "(?iu)[a[b]]", true),
            ("?", "(?iu)[a[b]]", false),
        ];
        for (text, java, expected) in table {
            assert_eq!(matches(text, java), Ok(expected), "{text:?} =~ {java}");
        }
    }

    #[test]
    fn expensive_patterns_are_rejected() {
        for part in [r"[\x{0}-\x{10ffff}]", r"\p{L}", r"\w"] {
            assert!(translate(&format!("(?iU){}", part.repeat(1_000))).unwrap_err().contains("more than 64"));
        }
        assert!(
            translate(&format!("(?iu)[{}]", r"\W&&".repeat(1_000))).unwrap_err().contains("more than 64")
        );
        assert!(translate(&"a".repeat(1 << 20)).unwrap_err().contains("longer"));
        assert_eq!(matches(&"a".repeat(1_000), &format!("(?i){}", r"[\w]".repeat(1_000))), Ok(true));
    }

    #[test]
    fn errors_name_unsupported_features() {
        let table = [
            ("(?=a)a", "look-ahead"),
            ("(?<!a)a", "look-behind"),
            (r"(a)\1", "back-references"),
            ("a*+a", "possessive"),
            ("(?>a)", "atomic"),
            ("a**", "dangling"),
            ("a{,2}", "repetition"),
            ("[a", "class"),
            (r"\y", r"\y"),
            (r"\p{Foo}", "Foo"),
            ("(", "unclosed"),
            (")", "unmatched"),
            ("\\", "backslash"),
        ];
        for (java, word) in table {
            let error = translate(java).unwrap_err();
            assert!(error.contains(word), "{java}: {error}");
        }
    }
}
