//! Finds the points in a box. An index orders points by their system and then by x, so a search reads the strip between the box's
//! two values of x.

use std::sync::Arc;

use super::entries::Entries;
use crate::{Equivalent, Point, Value};

pub(super) fn seek(entries: &Entries, [low, high]: [Point; 2], out: &mut Vec<u64>) {
    let mut read_strip = |west: f64, east: f64| {
        let first = Point { srid: low.srid, x: west, y: f64::NEG_INFINITY, z: Some(f64::NEG_INFINITY) };
        let strip = entries.others_from(&[Equivalent(Value::Point(Arc::new(first)))]).map_while(
            |(key, id)| match &key[0].0 {
                Value::Point(point) if point.srid == low.srid && point.x <= east => Some((point.y, id)),
                _ => None,
            },
        );
        out.extend(strip.filter(|(y, _)| (low.y..=high.y).contains(y)).map(|(_, id)| id));
    };
    if low.x > high.x {
        read_strip(f64::NEG_INFINITY, high.x);
        read_strip(low.x, f64::INFINITY);
    } else {
        read_strip(low.x, high.x);
    }
}
