//! Tokenizes text at Unicode word boundaries (UAX #29), as Lucene's standard tokenizer does.

use std::sync::LazyLock;

use regex::Regex;
use unicode_segmentation::UnicodeSegmentation;

/// Longer tokens are split.
const TOKEN_CHARACTERS_MAX: usize = 255;

/// A segment is a token if it contains a letter, digit or emoji.
static TOKEN_CHARACTER: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"[\p{L}\p{Nl}\p{Nd}\p{Extended_Pictographic}\p{Regional_Indicator}\u{20E3}]")
        .unwrap_or_else(|error| unreachable!("{error}"))
});

/// Thai, Lao, Burmese and Khmer have no spaces between words, so a whole run of their letters is a token.
fn is_southeast_asian(character: char) -> bool {
    matches!(character, '\u{E00}'..='\u{EFF}' | '\u{1000}'..='\u{109F}' | '\u{1780}'..='\u{17FF}')
        && character.is_alphabetic()
}

/// Returns whether a character is a letter of Han, Hiragana, Katakana or Hangul.
fn is_cjk(character: char) -> bool {
    matches!(character, '\u{1100}'..='\u{11FF}' | '\u{3005}'..='\u{9FFF}' | '\u{AC00}'..='\u{D7FF}' | '\u{F900}'..='\u{FAFF}' | '\u{20000}'..='\u{3FFFF}')
        && character.is_alphabetic()
}

pub(super) fn standard(text: &str, emit: &mut dyn FnMut(&str)) {
    if text.is_ascii() {
        return text.unicode_words().for_each(|word| split_long(word, emit));
    }
    let mut segments = text.split_word_bound_indices().peekable();
    while let Some((start, mut token)) = segments.next() {
        while let Some((at, segment)) = segments.next_if(|(_, next)| {
            token.starts_with(is_southeast_asian) && next.starts_with(is_southeast_asian)
        }) {
            token = &text[start..at + segment.len()];
        }
        if token.bytes().any(|byte| byte.is_ascii_alphanumeric())
            || (!token.is_ascii() && TOKEN_CHARACTER.is_match(token))
        {
            split_long(token, emit);
        }
    }
}

/// Like [`standard`], but emits bigrams for runs of CJK characters.
pub(super) fn bigrams(mut text: &str, emit: &mut dyn FnMut(&str)) {
    while !text.is_empty() {
        let (other, rest) = text.split_at(text.find(is_cjk).unwrap_or(text.len()));
        let (run, rest) = rest.split_at(rest.find(|character| !is_cjk(character)).unwrap_or(rest.len()));
        standard(other, emit);
        let ends = run.char_indices().map(|(at, _)| at).skip(2).chain([run.len()]);
        run.char_indices().zip(ends).for_each(|((start, _), end)| emit(&run[start..end]));
        text = rest;
    }
}

pub(super) fn split_long(mut token: &str, emit: &mut dyn FnMut(&str)) {
    while token.len() > TOKEN_CHARACTERS_MAX
        && let Some((end, _)) = token.char_indices().nth(TOKEN_CHARACTERS_MAX)
    {
        emit(&token[..end]);
        token = &token[end..];
    }
    if !token.is_empty() {
        emit(token);
    }
}
