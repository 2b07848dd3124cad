//! The part of an index that finds the points in a box.
//!
//! A search reads the strip between the box's x bounds. The keys of the index have that order too, but
//! reading one takes two indirections, so the coordinates are also kept in a compact set.

use super::entries::Entries;
use super::sorter::Sorter;
use crate::store::heap_size::{HeapSize, SeenPages};
use crate::store::relocate::{Relocate, Relocator};
use crate::store::sorted_set::SortedSet;
use crate::{Equivalent, Point, Value};

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct PointEntry {
    srid: u32,
    x: i64,
    y: i64,
    id: u64,
}

#[derive(Clone, Default)]
pub(super) struct PointSet(SortedSet<PointEntry, 63>);

/// Maps a coordinate to an order-preserving integer, canonicalizing zeros and NaNs.
fn ordinal(coordinate: f64) -> i64 {
    let magnitude = coordinate.abs().min(f64::INFINITY).to_bits().cast_signed();
    if coordinate < 0.0 { -magnitude } else { magnitude }
}

fn entry(key: &[Equivalent], id: u64) -> Option<PointEntry> {
    let [Equivalent(Value::Point(point))] = key else { return None };
    Some(PointEntry { srid: point.srid, x: ordinal(point.x), y: ordinal(point.y), id })
}

impl PointSet {
    pub(super) fn build(entries: &Entries) -> Self {
        let mut points = Sorter::default();
        entries.others_from(&[]).filter_map(|(key, id)| entry(key, id)).for_each(|point| points.push(point));
        Self(points.into_set(&|_| true))
    }

    /// Does nothing unless the key is a point.
    pub(super) fn insert(&mut self, key: &[Equivalent], id: u64) {
        if let Some(entry) = entry(key, id) {
            self.0.insert(entry);
        }
    }

    pub(super) fn remove(&mut self, key: &[Equivalent], id: u64) {
        if let Some(entry) = entry(key, id) {
            assert!(self.0.remove(&entry), "an index lacks the point of entity {id}");
        }
    }

    /// Yields the entities in a box. If its x bounds are reversed, it crosses the antimeridian.
    pub(super) fn within(&self, [low, high]: [Point; 2]) -> impl Iterator<Item = u64> {
        let (west, east, rows) = (ordinal(low.x), ordinal(high.x), ordinal(low.y)..=ordinal(high.y));
        let strips = if west > east {
            [Some((i64::MIN, east)), Some((west, i64::MAX))]
        } else {
            [Some((west, east)), None]
        };
        let read_strip = move |(west, east): (i64, i64)| {
            let after = self.0.after(|entry| (entry.srid, entry.x) < (low.srid, west));
            after.take_while(move |entry| entry.srid == low.srid && entry.x <= east)
        };
        strips
            .into_iter()
            .flatten()
            .flat_map(read_strip)
            .filter(move |entry| rows.contains(&entry.y))
            .map(|entry| entry.id)
    }
}

impl PartialEq for PointSet {
    fn eq(&self, other: &Self) -> bool {
        self.0.after(|_| false).eq(other.0.after(|_| false))
    }
}

impl HeapSize for PointSet {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.0.heap_bytes(seen)
    }
}

impl HeapSize for PointEntry {}

impl Relocate for PointSet {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        self.0.relocated(relocator).map(PointSet)
    }
}

impl Relocate for PointEntry {}
