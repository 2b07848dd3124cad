//! Fixed limits of the executor. A statement that exceeds one fails with an error that names the limit.

/// Maximum nesting depth of a plan document, counted in MessagePack maps and lists: an operator below another
/// one adds one level, an argument of a function adds two.
pub const PLAN_DEPTH_MAX: usize = 4_096;
/// Maximum operator depth of a plan that EXPLAIN or PROFILE shows. The client receives such a plan as nested
/// maps.
pub const SHOWN_OPERATORS_MAX: usize = 250;
/// Maximum size of a plan document in bytes.
pub const PLAN_BYTES_MAX: usize = 64 << 20;
/// Maximum number of slots of a row.
pub const SLOTS_MAX: u32 = 65_536;
/// Maximum length of a list. The length is computed and checked before memory is allocated.
pub const LIST_LENGTH_MAX: usize = 100_000_000;
/// Maximum size of a string in bytes.
pub const STRING_BYTES_MAX: usize = 512 << 20;
/// Maximum nesting depth of a list or map that a statement creates. It is limited because values are
/// compared, written and dropped by recursion.
pub const VALUE_DEPTH_MAX: usize = 256;
/// Maximum size of a record of a CSV file in bytes.
pub const CSV_RECORD_BYTES_MAX: usize = 16 << 20;
/// Maximum size of a compiled regular expression in bytes.
pub const REGEX_BYTES_MAX: usize = 10 << 20;
/// A statement on a serving thread moves to the pool if a compiled regular expression exceeds this size.
pub const INLINE_REGEX_BYTES_MAX: usize = 128 << 10;
/// Time limits are checked before every operation on a string longer than this.
pub const INLINE_OPERAND_LENGTH_MAX: usize = 4 << 10;
/// A statement on a serving thread moves to the pool before processing a value with more parts than this.
pub(crate) const INLINE_OPERAND_PARTS_MAX: usize = 32 << 10;
/// Likewise before building operators for a plan document larger than this.
pub(crate) const INLINE_PLAN_BYTES_MAX: usize = 128 << 10;
/// Likewise before applying an effect that weighs more than this ([`samyama_graph::Graph::weight_of`]).
pub(crate) const INLINE_EFFECT_WEIGHT_MAX: usize = 1 << 10;
/// Maximum length of a regular expression in bytes. Compilation is not interruptible.
pub const REGEX_TEXT_BYTES_MAX: usize = 256 << 10;
/// Maximum worst-case cost of one search with a regular expression, in steps of about 10 ns. Searches are not
/// interruptible.
pub const REGEX_STEPS_MAX: usize = 2_000_000_000;
/// A statement on a serving thread moves to the pool if that cost exceeds this.
pub const INLINE_REGEX_STEPS_MAX: usize = 500_000;
/// Maximum number of sets of Unicode characters in a regular expression. Folding the case of one takes up to 10 ms.
pub const REGEX_UNICODE_SETS_MAX: usize = 64;

/// How many steps of a loop may pass before the clock and the cancel flag are checked again.
pub(crate) const STEPS_PER_CHECK: usize = 1_024;

/// Maximum length of a date pattern in bytes.
pub const DATE_PATTERN_BYTES_MAX: usize = 4 << 10;
/// Maximum length in bytes of the name of a new label, type, property key, index or constraint.
pub const NAME_BYTES_MAX: usize = 16_383;
/// Maximum product of the lengths of two strings whose edit distance is computed. The computation is not
/// interruptible.
pub const EDIT_DISTANCE_STEPS_MAX: usize = 100_000_000;
/// A statement on a serving thread moves to the pool if that product exceeds this.
pub const INLINE_EDIT_DISTANCE_STEPS_MAX: usize = 10_000;

/// The default of `limits.read_set_entries_max`.
pub const READ_SET_ENTRIES_DEFAULT: usize = 400_000;
/// The length of the lists in a read set, which are searched linearly: names, predicate groups and ranges.
pub(crate) const READ_LIST_MAX: usize = 64;
/// Maximum size of a range bound stored in a read set.
pub(crate) const READ_BOUND_BYTES_MAX: usize = 1_024;
/// After this many reads, a query in a write transaction continues in the column runtime if its plan allows that.
pub(crate) const READS_BEFORE_PROMOTION: usize = 1 << 17;

/// Larger change sets are summarized in a footprint.
pub const UNSUMMARIZED_CHANGES_MAX: usize = 256;
/// A footprint covers this many indexes per label or type. Lookups in the others test each change.
pub const SUMMARIZED_INDEXES_MAX: usize = 8;
