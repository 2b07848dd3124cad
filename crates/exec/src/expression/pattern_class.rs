//! Translates the character classes of Java's regular expressions, for example
//! `[a-z&&[^aeiou]]`, `\w` and `\p{Lu}`.
//!
//! Inside brackets, `regex` has operators that Java does not have (`--`, `~~`, `[:alpha:]`). So every
//! character that could be part of one is written as its code point.

use super::pattern::{Flags, Translator, literal};

pub(super) enum ClassItem {
    Character(char),
    /// Several characters, in the notation that `regex` uses inside brackets.
    Set(String),
}

/// Maximum nesting depth of character classes. They are translated by recursion, which uses stack.
const DEPTH_MAX: usize = 50;

impl Translator<'_> {
    /// Translates a character class. Starts after its `[` and reads up to its `]`.
    pub(super) fn class(&mut self) -> Result<String, String> {
        let unclosed = "unclosed character class";
        if self.depth == DEPTH_MAX {
            return Err(format!("character classes nest more than {DEPTH_MAX} levels deep"));
        }
        let folds_case = self.flags.ignore_case && self.flags.unicode_case;
        if folds_case {
            self.count_unicode_set()?;
        }
        self.depth += 1;
        let mut class = if self.take('^') { "[^".to_owned() } else { "[".to_owned() };
        let mut is_first = true;
        loop {
            let c = self.next_significant().ok_or(unclosed)?;
            match c {
                ']' if !is_first => break,
                '[' => class.push_str(&self.class()?),
                '&' if self.take('&') => {
                    while self.take('&') {}
                    if folds_case {
                        self.count_unicode_set()?;
                    }
                    // In Java, `&&` directly before the closing bracket has no effect.
                    if self.rest.peek() != Some(&']') {
                        class.push_str("&&");
                    }
                }
                c => class.push_str(&self.member(c)?),
            }
            is_first = false;
        }
        class.push(']');
        self.depth -= 1;
        // Inside brackets `(?i:` would be four more members. The flag of the outermost class applies there too.
        Ok(if folds_case && self.depth == 0 { format!("(?i:{class})") } else { class })
    }

    /// Translates one member of a class, which begins with `c`: a character, a range or a set.
    fn member(&mut self, c: char) -> Result<String, String> {
        let item = if c == '\\' { self.escaped_item()? } else { ClassItem::Character(c) };
        let first = match item {
            ClassItem::Set(set) => return Ok(set),
            ClassItem::Character(first) => first,
        };
        let mut lookahead = self.rest.clone();
        let is_range = lookahead.next() == Some('-') && !matches!(lookahead.next(), None | Some(']' | '['));
        if !is_range {
            return Ok(self.range(first, first));
        }
        self.rest.next();
        let last = match self.rest.next() {
            Some('\\') => self.escaped_item()?,
            Some(c) => ClassItem::Character(c),
            None => return Err("unclosed character class".to_owned()),
        };
        match last {
            ClassItem::Character(last) if first <= last => Ok(self.range(first, last)),
            _ => Err("illegal character range in a character class".to_owned()),
        }
    }

    /// Returns a range of characters. If case is ignored for ASCII only, adds the letters of the other case.
    fn range(&self, first: char, last: char) -> String {
        let format_range = |first: char, last: char| format!("{}-{}", literal(first), literal(last));
        let mut range = format_range(first, last);
        if self.flags.ignore_case && !self.flags.unicode_case {
            for (low, high) in [('a', 'z'), ('A', 'Z')] {
                let (from, to) = (first.max(low), last.min(high));
                if from <= to {
                    let swapped =
                        |c: char| if low == 'a' { c.to_ascii_uppercase() } else { c.to_ascii_lowercase() };
                    range.push_str(&format_range(swapped(from), swapped(to)));
                }
            }
        }
        range
    }
}

/// Returns the class for an escape sequence such as `\w`. Returns None if Java has no such sequence.
pub(super) fn shorthand(letter: char, flags: Flags) -> Option<String> {
    let members = match letter.to_ascii_lowercase() {
        'd' | 'w' | 's' if flags.unicode_classes => return Some(format!("\\{letter}")),
        'd' => "0-9",
        'w' => "0-9A-Za-z_",
        's' => r"\t\n\x0B\f\r\x20",
        'h' => r"\x20\t\xA0\x{1680}\x{180E}\x{2000}-\x{200A}\x{202F}\x{205F}\x{3000}",
        'v' => r"\n\x0B\f\r\x{85}\x{2028}\x{2029}",
        _ => return None,
    };
    Some(nested_class(members, letter.is_ascii_uppercase()))
}

/// Returns the members as a nested class. Only a nested class can be negated inside another class.
fn nested_class(members: &str, is_negated: bool) -> String {
    format!("[{}{members}]", if is_negated { "^" } else { "" })
}

/// Returns the class for `\p{name}`, or for `\P{name}` if `is_negated`.
pub(super) fn property_class(name: &str, is_negated: bool, flags: Flags) -> Result<String, String> {
    if !flags.unicode_classes
        && let Some(members) = posix(name, flags.ignore_case)
    {
        return Ok(nested_class(members, is_negated));
    }
    let unknown = || format!("the character property `{name}` is not supported");
    let property = match name {
        "Lower" | "javaLowerCase" => "Lowercase",
        "Upper" | "javaUpperCase" => "Uppercase",
        "Alpha" | "javaAlphabetic" => "Alphabetic",
        "Digit" | "javaDigit" => "Nd",
        "Punct" => "Punctuation",
        "Space" | "javaWhitespace" => "White_Space",
        "Cntrl" => "Cc",
        "javaLetter" => "L",
        "L1" => return Ok(nested_class(r"\x00-\xFF", is_negated)),
        "LC" => return Ok(nested_class(r"\p{Lu}\p{Ll}\p{Lt}", is_negated)),
        "LD" | "Alnum" | "javaLetterOrDigit" => return Ok(nested_class(r"\p{L}\p{Nd}", is_negated)),
        // A general category has a name of one or two letters. All other names need a prefix.
        name if name.len() <= 2 => name,
        name => {
            let script = ["script=", "sc=", "general_category=", "gc=", "Is"];
            script.iter().find_map(|prefix| name.strip_prefix(prefix)).ok_or_else(unknown)?
        }
    };
    let set = format!("\\{}{{{property}}}", if is_negated { 'P' } else { 'p' });
    if regex::Regex::new(&set).is_ok() { Ok(set) } else { Err(unknown()) }
}

/// Returns the members of a POSIX class. These classes contain only ASCII characters.
fn posix(name: &str, ignores_case: bool) -> Option<&'static str> {
    Some(match name {
        "Lower" | "Upper" if ignores_case => "A-Za-z",
        "Lower" => "a-z",
        "Upper" => "A-Z",
        "ASCII" => r"\x00-\x7F",
        "Alpha" => "A-Za-z",
        "Digit" => "0-9",
        "Alnum" => "0-9A-Za-z",
        "Punct" => r"!-/:-@\[-`{-~",
        "Graph" => "!-~",
        "Print" => r"\x20-~",
        "Blank" => r"\x20\t",
        "Cntrl" => r"\x00-\x1F\x7F",
        "XDigit" => "0-9A-Fa-f",
        "Space" => r"\t\n\x0B\f\r\x20",
        _ => return None,
    })
}
