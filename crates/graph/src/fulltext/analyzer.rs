//! Full-text analyzers, which turn text into terms. They are named as in Neo4j.
//!
//! A language analyzer removes stop words and stems. Those in [`super::languages`] match Lucene, and the others
//! use Snowball.

use std::sync::LazyLock;

use frostem::{Algorithm, Stemmer};
use rustc_hash::FxHashSet;
use samyama_base::activity::report_progress;
use unicode_normalization::UnicodeNormalization;

use super::languages::{self, Language};
use super::tokenizer;

pub const DEFAULT_ANALYZER: &str = "standard-no-stop-words";

/// The `keyword` analyzer truncates terms to this length. Lucene rejects longer ones.
const TERM_BYTES_MAX: usize = 32_766;

/// Lucene's English stop words.
const ENGLISH_STOP_WORDS: &[&str] = &[
    "a", "an", "and", "are", "as", "at", "be", "but", "by", "for", "if", "in", "into", "is", "it", "no",
    "not", "of", "on", "or", "such", "that", "the", "their", "then", "there", "these", "they", "this", "to",
    "was", "will", "with",
];

static CJK_STOP_WORDS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    ENGLISH_STOP_WORDS.iter().copied().filter(|word| *word != "an").chain(["s", "t", "www"]).collect()
});

/// The articles and pronouns that Italian joins to the next word with an apostrophe.
const ELIDED: &[&str] = &[
    "agl", "all", "c", "coll", "d", "dagl", "dall", "degl", "dell", "gl", "l", "m", "negl", "nell", "s",
    "sugl", "sull", "t", "un", "v",
];

/// The name, the ISO 639-1 code and the stemmer of each language.
const LANGUAGES: [(&str, &str, Algorithm); 15] = [
    ("arabic", "ar", Algorithm::Arabic),
    ("brazilian", "pt", Algorithm::Portuguese),
    ("danish", "da", Algorithm::Danish),
    ("dutch", "nl", Algorithm::Dutch),
    ("finnish", "fi", Algorithm::Finnish),
    ("greek", "el", Algorithm::Greek),
    ("hungarian", "hu", Algorithm::Hungarian),
    ("italian", "it", Algorithm::Italian),
    ("norwegian", "no", Algorithm::Norwegian),
    ("portuguese", "pt", Algorithm::Portuguese),
    ("romanian", "ro", Algorithm::Romanian),
    ("russian", "ru", Algorithm::Russian),
    ("swedish", "sv", Algorithm::Swedish),
    ("tamil", "ta", Algorithm::Tamil),
    ("turkish", "tr", Algorithm::Turkish),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Method {
    Keyword,
    Whitespace,
    UnicodeWhitespace,
    Letters,
    Standard,
    Folding,
    Bigrams,
    Stemming(Algorithm),
    Lucene(Language),
}

pub struct Analyzer {
    pub name: &'static str,
    pub stop_words: &'static [&'static str],
    stop_set: FxHashSet<&'static str>,
    method: Method,
}

static ANALYZERS: LazyLock<Vec<Analyzer>> = LazyLock::new(|| {
    let plain = [
        ("keyword", &[][..], Method::Keyword),
        ("english", ENGLISH_STOP_WORDS, Method::Lucene(Language::English)),
        ("french", &languages::FRENCH_STOP_WORDS, Method::Lucene(Language::French)),
        ("german", &languages::GERMAN_STOP_WORDS, Method::Lucene(Language::German)),
        ("spanish", &languages::SPANISH_STOP_WORDS, Method::Lucene(Language::Spanish)),
        ("cjk", &CJK_STOP_WORDS, Method::Bigrams),
        ("simple", &[], Method::Letters),
        ("standard", ENGLISH_STOP_WORDS, Method::Standard),
        ("standard-folding", ENGLISH_STOP_WORDS, Method::Folding),
        (DEFAULT_ANALYZER, &[], Method::Standard),
        ("stop", ENGLISH_STOP_WORDS, Method::Letters),
        ("unicode_whitespace", &[], Method::UnicodeWhitespace),
        ("whitespace", &[], Method::Whitespace),
    ];
    let languages =
        LANGUAGES.map(|(name, code, algorithm)| (name, stop_words::get(code), Method::Stemming(algorithm)));
    let all = plain.into_iter().chain(languages).map(|(name, stop_words, method)| Analyzer {
        name,
        stop_words,
        stop_set: stop_words.iter().copied().collect(),
        method,
    });
    let mut all: Vec<_> = all.collect();
    all.sort_by_key(|analyzer| analyzer.name);
    all
});

impl Analyzer {
    /// Returns all analyzers, sorted by name.
    pub fn all() -> &'static [Analyzer] {
        &ANALYZERS
    }

    pub fn by_name(name: &str) -> Option<&'static Analyzer> {
        Self::all().iter().find(|analyzer| analyzer.name == name)
    }

    /// Falls back to the default for an analyzer added in a later version.
    pub(crate) fn by_name_or_default(name: &str) -> &'static Analyzer {
        Self::by_name(name).unwrap_or_else(|| Self::by_name_or_default(DEFAULT_ANALYZER))
    }

    pub fn description(&self) -> String {
        let words = match self.method {
            Method::Keyword => "Treats the whole string as one token".into(),
            Method::Whitespace | Method::UnicodeWhitespace => {
                "Splits on whitespace and preserves case".into()
            }
            Method::Letters => "Splits on non-letters and lowercases".into(),
            Method::Bigrams => "Bigrams for Chinese, Japanese and Korean; lowercases other words".into(),
            Method::Standard => "Splits on Unicode word boundaries and lowercases".into(),
            Method::Folding => "Splits on Unicode word boundaries, lowercases and removes accents".into(),
            Method::Lucene(language) => format!("Stems {language:?} words"),
            Method::Stemming(language) => format!("Stems {language:?} words"),
        };
        let stop_words = if self.stop_words.is_empty() { "" } else { ", without stop words" };
        format!("{words}{stop_words}.{}", if self.name == DEFAULT_ANALYZER { " The default." } else { "" })
    }

    /// Normalizes a wildcard, a fuzzy term or a range bound, which are neither tokenized nor stemmed.
    pub fn normalize_pattern(&self, text: &str) -> String {
        let text = self.normalize(text);
        match self.method {
            Method::Lucene(language @ Language::French) => language.without_clitics(&text).to_owned(),
            Method::Lucene(Language::German) => languages::without_umlauts(&text),
            _ => text,
        }
    }

    /// Applies case and accent folding.
    fn normalize(&self, text: &str) -> String {
        // Map characters one to one, as Java does: İ becomes i.
        let lower = |text: &str| {
            text.chars().filter_map(|character| character.to_lowercase().next()).collect::<String>()
        };
        match self.method {
            Method::Keyword | Method::Whitespace | Method::UnicodeWhitespace => text.to_owned(),
            Method::Stemming(Algorithm::Turkish) => {
                lower(&text.nfc().collect::<String>().replace('I', "ı").replace('İ', "i").replace('’', "'"))
            }
            _ if text.is_ascii() => text.to_ascii_lowercase(),
            Method::Letters | Method::Standard | Method::Lucene(_) => lower(text),
            Method::Bigrams => lower(&normalize_width(text)),
            Method::Folding => fold(&lower(text)),
            Method::Stemming(_) => text.replace('İ', "i").to_lowercase().replace('’', "'").nfc().collect(),
        }
    }

    /// Calls `emit` with each term and its position. Stop words occupy positions too. Returns the position
    /// count.
    pub fn analyze(&self, text: &str, emit: &mut dyn FnMut(&str, u32)) -> u32 {
        let mut position = 0;
        let token = &mut |token: &str| {
            self.word(token).filter(|term| !term.is_empty()).inspect(|term| emit(term, position));
            report_progress(position as usize);
            position += 1;
        };
        match self.method {
            Method::Keyword => token(&text[..text.floor_char_boundary(TERM_BYTES_MAX)]),
            Method::Whitespace => {
                text.split(is_java_whitespace).for_each(|run| tokenizer::split_long(run, token))
            }
            Method::UnicodeWhitespace => {
                text.split_whitespace().for_each(|run| tokenizer::split_long(run, token))
            }
            Method::Letters => text
                .split(|character: char| !character.is_alphabetic())
                .for_each(|run| tokenizer::split_long(run, token)),
            Method::Bigrams => tokenizer::bigrams(&normalize_width(text), token),
            Method::Standard | Method::Folding | Method::Stemming(_) | Method::Lucene(_) => {
                tokenizer::standard(text, token)
            }
        }
        position
    }

    /// Returns None for a stop word.
    fn word(&self, token: &str) -> Option<String> {
        let word = self.normalize(token);
        if let Method::Lucene(language) = self.method {
            let word = language.without_clitics(&word);
            return (!self.stop_set.contains(word)).then(|| language.stem(word));
        }
        let Method::Stemming(language) = self.method else {
            return (!self.stop_set.contains(word.as_str())).then_some(word);
        };
        let word = match (language, word.split_once('\'')) {
            (Algorithm::Italian, Some((first, rest))) if ELIDED.contains(&first) => rest,
            (Algorithm::Turkish, Some((first, _))) => first,
            _ => &word,
        };
        (!self.stop_set.contains(word)).then(|| stem(language, word))
    }
}

/// Java's `Character.isWhitespace`, which excludes non-breaking spaces and includes the ASCII separators.
pub fn is_java_whitespace(character: char) -> bool {
    match character {
        '\u{85}' | '\u{A0}' | '\u{2007}' | '\u{202F}' => false,
        '\u{1C}'..='\u{1F}' => true,
        other => other.is_whitespace(),
    }
}

fn stem(language: Algorithm, word: &str) -> String {
    let stem = Stemmer::new(language).stem(word);
    if stem.is_empty() { word.to_owned() } else { stem.into_owned() }
}

/// Folds lowercase Latin text to ASCII.
fn fold(text: &str) -> String {
    let mut folded = String::new();
    for character in text.nfkd() {
        match character {
            '\u{300}'..='\u{36F}' => {}
            'ß' => folded.push_str("ss"),
            'æ' => folded.push_str("ae"),
            'œ' => folded.push_str("oe"),
            'þ' => folded.push_str("th"),
            'ø' => folded.push('o'),
            'đ' | 'ð' => folded.push('d'),
            'ł' => folded.push('l'),
            'ı' => folded.push('i'),
            '’' => folded.push('\''),
            other => folded.push(other),
        }
    }
    folded.nfc().collect()
}

/// Normalizes full-width Latin and half-width Katakana.
fn normalize_width(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    for character in text.chars() {
        if matches!(character, '\u{FF01}'..='\u{FF9F}') {
            result.extend(character.nfkd())
        } else {
            result.push(character)
        }
    }
    result.nfc().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(analyzer: &str, text: &str) -> Vec<String> {
        let mut words = Vec::new();
        Analyzer::by_name_or_default(analyzer).analyze(text, &mut |word, _| words.push(word.to_owned()));
        words
    }

    #[test]
    fn text_is_tokenized() {
        assert_eq!(
            words(DEFAULT_ANALYZER, "The brown-Fox's 2nd report.pdf, İzmir"),
            ["the", "brown", "fox's", "2nd", "report.pdf", "izmir"]
        );
        assert_eq!(words("standard", "The end of 東京"), ["end", "東", "京"]);
        assert_eq!(words("cjk", "東京都 Ｔower 山"), ["東京", "京都", "tower", "山"]);
        assert_eq!(words("whitespace", " A  b-c "), ["A", "b-c"]);
        assert_eq!(words("keyword", "A b"), ["A b"]);
        assert_eq!(words("simple", "a1b"), ["a", "b"]);
    }

    #[test]
    fn inflected_forms_share_a_stem() {
        for (name, left, right) in [
            ("arabic", "في الكتاب", "كتاب"),
            ("brazilian", "os livros", "livro"),
            ("danish", "og hestene", "hest"),
            ("dutch", "de boeken", "boek"),
            ("english", "it’s the Running", "runs"),
            ("finnish", "ja talossa", "talo"),
            ("french", "de l’École", "écoles"),
            ("german", "die Häuser", "Haus"),
            ("greek", "και ΑΝΘΡΩΠΟΣ", "ανθρώπων"),
            ("hungarian", "a házban", "ház"),
            ("italian", "e dell'albero", "alberi"),
            ("norwegian", "og hestene", "hest"),
            ("portuguese", "os livros", "livro"),
            ("romanian", "cu lupului", "lup"),
            ("russian", "и книгами", "книга"),
            ("spanish", "los libros", "libro"),
            ("swedish", "och hästarna", "häst"),
            ("tamil", "ஒரு பறவைகள்", "பறவை"),
            ("turkish", "ve KIZLAR", "kız'da"),
            ("standard-folding", "the Größe", "grosse"),
            ("stop", "the 4th", "TH"),
        ] {
            assert_eq!(words(name, left), words(name, right), "{name}");
            assert_eq!(words(name, left).len(), 1, "{name}");
        }
    }

    /// Analysis runs while applying the log, where a panic would crash the node.
    #[test]
    fn stemmers_never_panic() {
        assert_eq!(words("greek", "ισαισα αντίθετε").len(), 2);
        let mut state = 1_u64;
        let mut below = |limit: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 33) as usize % limit
        };
        for analyzer in Analyzer::all() {
            let letters: Vec<char> = (analyzer.stop_words.concat() + "a1'éẞ𐐀\u{301}").chars().collect();
            for _ in 0..3_000 {
                let word: String = (0..=below(9)).map(|_| letters[below(letters.len())]).collect();
                assert!(
                    std::panic::catch_unwind(|| words(analyzer.name, &word)).is_ok(),
                    "{}: {word}",
                    analyzer.name
                );
            }
        }
    }
}
