//! Adds and removes columns in a page with many keys, without moving all the others.
//!
//! Such a page is a packed-memory array (Itai, Konheim and Rodeh, 1981): empty columns, the *gaps*, are spread among
//! the others. An insertion redistributes the smallest surrounding window that has room, which moves O(log² n) columns
//! amortized. A gap has the key of the column before it, or of the column that it replaced, so the keys stay sorted.

use super::column::PropertyColumn;

/// A page with fewer columns has no gaps, and is rebuilt when its keys change.
pub(super) const COLUMNS_MIN: usize = 128;
/// A new page has one gap for this many columns.
const COLUMNS_PER_GAP: usize = 4;
/// At least this fraction of a page stays empty. Smaller windows may be fuller.
const GAPS_DIVISOR: usize = 8;
const WINDOW_COLUMNS_MIN: usize = 16;
/// A page is rebuilt once this many evenly spaced columns are all gaps.
const SAMPLES: usize = 16;

/// Adds gaps to the sorted columns of a new page, if there are many.
pub(super) fn with_gaps(columns: Vec<PropertyColumn>) -> Vec<PropertyColumn> {
    if columns.len() < COLUMNS_MIN {
        return columns;
    }
    let mut page = vec![PropertyColumn::gap(columns[0].key); columns.len() + columns.len() / COLUMNS_PER_GAP];
    spread(columns, &mut page);
    page
}

/// Inserts a column with a new key. Returns it if the page must be rebuilt instead.
pub(super) fn insert(page: &mut [PropertyColumn], column: PropertyColumn) -> Option<PropertyColumn> {
    if page.len() < COLUMNS_MIN {
        return Some(column);
    }
    let at = page.partition_point(|other| other.key < column.key).min(page.len() - 1);
    let levels = page.len().div_ceil(WINDOW_COLUMNS_MIN).next_power_of_two().ilog2() as usize;
    for level in 0..=levels {
        let size = WINDOW_COLUMNS_MIN << level;
        let (start, len) = (at / size * size, page.len());
        let window = &mut page[start..len.min(start + size)];
        let gaps = window.iter().filter(|other| other.is_gap()).count();
        if gaps > window.len() * level / levels / GAPS_DIVISOR {
            let occupied = window.iter_mut().filter(|other| !other.is_gap());
            let mut columns: Vec<_> =
                occupied.map(|other| std::mem::replace(other, PropertyColumn::gap(column.key))).collect();
            columns.insert(columns.partition_point(|other| other.key < column.key), column);
            spread(columns, window);
            return None;
        }
    }
    Some(column)
}

/// Returns whether a page that has just lost a column must be rebuilt.
pub(super) fn is_wasteful(page: &[PropertyColumn]) -> bool {
    page.len() < COLUMNS_MIN || page.iter().step_by(page.len() / SAMPLES).all(PropertyColumn::is_gap)
}

fn spread(columns: Vec<PropertyColumn>, window: &mut [PropertyColumn]) {
    let (count, len) = (columns.len(), window.len());
    for (i, column) in columns.into_iter().enumerate() {
        let start = i * len / count;
        window[start + 1..(i + 1) * len / count].fill(PropertyColumn::gap(column.key));
        window[start] = column;
    }
}
