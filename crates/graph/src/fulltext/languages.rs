//! Stemmers and stop words that give the same terms as Lucene's analyzers for these languages.
//!
//! English uses Porter's algorithm. The others use Savoy's light stemmers ("Light stemming approaches for the
//! French, Portuguese, German and Hungarian languages", 2006), which the Snowball library lacks.

use std::sync::LazyLock;

use frostem::{Algorithm, Stemmer};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Language {
    English,
    French,
    German,
    Spanish,
}

pub(super) static FRENCH_STOP_WORDS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    nltk_stop_words(
        "fr",
        "ceci cela celà cet cette ici leurs quel quelle quelles quels sans soi",
        "as aura auras avions ayante ayantes ayants est fût sommes son étante étantes étants été étés",
    )
});
pub(super) static GERMAN_STOP_WORDS: LazyLock<Vec<&str>> =
    LazyLock::new(|| nltk_stop_words("de", "unse unsem unsen unses", "dass unsere unserem unseren unseres"));
pub(super) static SPANISH_STOP_WORDS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    nltk_stop_words("es", "sido siendo", "sentid sentida sentidas sentido sentidos siente sintiendo")
});

fn nltk_stop_words(code: &str, added: &'static str, removed: &str) -> Vec<&'static str> {
    let is_kept = |word: &&str| !removed.split(' ').any(|other| other == *word);
    stop_words::get(code).iter().copied().filter(is_kept).chain(added.split(' ')).collect()
}

const FRENCH_ELISIONS: [&str; 13] =
    ["c", "d", "j", "jusqu", "l", "lorsqu", "m", "n", "puisqu", "qu", "quoiqu", "s", "t"];

impl Language {
    pub(super) fn without_clitics(self, word: &str) -> &str {
        match (self, word.split_once(['\'', '’'])) {
            (Self::French, Some((first, rest))) if FRENCH_ELISIONS.contains(&first) => rest,
            (Self::English, _) => {
                ["'s", "’s", "＇s"].iter().find_map(|end| word.strip_suffix(end)).unwrap_or(word)
            }
            _ => word,
        }
    }

    /// `word` is in lower case.
    pub(super) fn stem(self, word: &str) -> String {
        match self {
            Self::English if length(word) <= 2 => word.to_owned(),
            Self::Spanish if length(word) <= 4 => word.to_owned(),
            Self::English => english(word),
            Self::French => french(word),
            Self::German => german(word),
            Self::Spanish => spanish(word),
        }
    }
}

/// Java counts UTF-16 code units.
fn length(word: &str) -> usize {
    word.encode_utf16().count()
}

/// A length that the word must exceed, a suffix, and its replacement.
type SuffixRule = (usize, &'static str, &'static str);

/// Applies the first rule that matches, and returns whether there was one.
fn rewrite(word: &mut String, rules: &[SuffixRule]) -> bool {
    let rule = rules.iter().find(|(shorter, suffix, _)| word.ends_with(suffix) && length(word) > *shorter);
    rule.inspect(|(_, suffix, new)| word.replace_range(word.len() - suffix.len().., new)).is_some()
}

/// Replaces the letters of each group with its first one.
fn fold(word: &str, groups: &[&str]) -> String {
    let plain = |letter: char| {
        groups.iter().find(|group| !letter.is_ascii() && group.contains(letter))?.chars().next()
    };
    word.chars().map(|letter| plain(letter).unwrap_or(letter)).collect()
}

fn doubled_ending(word: &str) -> Option<char> {
    let mut letters = word.chars();
    letters.next_back().filter(|last| letters.next_back() == Some(*last))
}

/// Snowball follows Porter's paper, and Lucene his later reference implementation, which has three more rules.
fn english(word: &str) -> String {
    let porter = |word: &str| Stemmer::new(Algorithm::Porter).stem(word).into_owned();
    let is_vowel = |letter| "aeiouy".contains(letter);
    let has_syllable = |start: &&str| {
        start.trim_start_matches(|letter| !is_vowel(letter)).contains(|letter| !is_vowel(letter))
    };
    let mut stem = porter(word);
    if let Some(start) = stem.strip_suffix("bli").filter(has_syllable) {
        return porter(&format!("{start}ble"));
    }
    let is_doubled = doubled_ending(&stem).is_some_and(|last| !is_vowel(last) && !"lsz".contains(last))
        && matches!(word.strip_prefix(&stem), Some("ed" | "eds" | "ing" | "ings"));
    if is_doubled || stem.strip_suffix("logi").filter(has_syllable).is_some() {
        stem.pop();
    }
    stem
}

#[rustfmt::skip]
const FRENCH_AGENTS: &[SuffixRule] = &[
    (9, "issement", "ir"), (8, "issant", "ir"), (7, "ivement", "if"), (6, "ement", "e"),
    (11, "ficatrice", "fier"), (10, "ficateur", "fier"), (9, "catrice", "quer"), (8, "cateur", "quer"),
    (8, "atrice", "er"), (7, "ateur", "er"), (7, "trice", "ter"), (6, "trice", "teur"),
];
#[rustfmt::skip]
const FRENCH_ADJECTIVES: &[SuffixRule] = &[
    (5, "ième", ""), (7, "teuse", "ter"), (6, "teur", "ter"), (5, "euse", "eu"), (8, "ère", "er"),
    (7, "ive", "if"), (4, "folle", "fou"), (4, "molle", "mou"), (9, "nnelle", "n"), (9, "nnel", "n"),
];
#[rustfmt::skip]
const FRENCH_NOUNS: &[SuffixRule] = &[
    (8, "esse", "e"), (7, "inage", "in"), (12, "ualisation", "uel"), (9, "isation", ""), (8, "ation", ""),
    (8, "ition", ""),
];

fn french(word: &str) -> String {
    let word = &mut word.to_owned();
    rewrite(word, &[(5, "eaux", "eau"), (5, "aux", "al"), (5, "xx", ""), (3, "x", "")]);
    rewrite(word, &[(3, "s", "")]);
    if !rewrite(word, FRENCH_AGENTS) && !rewrite(word, FRENCH_ADJECTIVES) {
        rewrite(word, &[(4, "ète", "et"), (8, "ique", "")]);
        rewrite(word, FRENCH_NOUNS);
    }
    if length(word) > 4 {
        let mut letters: Vec<_> = fold(word, &["aàáâ", "cç", "eèéê", "iî", "oô", "uùû"]).chars().collect();
        letters.dedup_by(|next, last| next == last && last.is_alphabetic());
        *word = letters.into_iter().collect();
    }
    rewrite(word, &[(4, "ie", "")]);
    if length(word) > 4 {
        rewrite(word, &[(0, "r", "")]);
        rewrite(word, &[(0, "ee", ""), (0, "e", "")]);
        if doubled_ending(word).is_some_and(char::is_alphabetic) {
            word.pop();
        }
    }
    std::mem::take(word)
}

const ACCENTED_VOWELS: [&str; 5] = ["aàáâä", "iìíîï", "oòóôö", "uùúûü", "eèéêë"];

pub(super) fn without_umlauts(word: &str) -> String {
    let (mut plain, mut follows_vowel, mut may_be_umlaut) = (String::new(), false, false);
    for letter in word.chars() {
        match letter {
            'e' if may_be_umlaut => {}
            'ß' => plain.push_str("ss"),
            _ => plain.push(letter),
        }
        may_be_umlaut = "ao".contains(letter) || letter == 'u' && !follows_vowel;
        follows_vowel = "aeiouyäöüq".contains(letter);
    }
    fold(&plain, &["aä", "oö", "uü"])
}

fn german(word: &str) -> String {
    let mut word = fold(&without_umlauts(word), &ACCENTED_VOWELS[..4]);
    let cases = [(5, "ern", ""), (4, "em", ""), (4, "en", ""), (4, "er", ""), (4, "es", ""), (3, "e", "")];
    let degrees = [(5, "est", ""), (4, "er", ""), (4, "en", "")];
    for (rules, after_consonant) in [(&cases[..], (3, "s", "")), (&degrees[..], (4, "st", ""))] {
        let is_consonant = |letter| "bdfghklmnt".contains(letter);
        if !rewrite(&mut word, rules)
            && word.strip_suffix(after_consonant.1).is_some_and(|start| start.ends_with(is_consonant))
        {
            rewrite(&mut word, &[after_consonant]);
        }
    }
    word
}

fn spanish(word: &str) -> String {
    let mut word = fold(word, &ACCENTED_VOWELS);
    if !rewrite(&mut word, &[(0, "ces", "z"), (0, "as", ""), (0, "es", ""), (0, "os", "")]) {
        rewrite(&mut word, &[(0, "a", ""), (0, "e", ""), (0, "o", "")]);
    }
    word
}
