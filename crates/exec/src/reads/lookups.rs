//! Look-ups in indexes, grouped by label or type and by keys.

use std::sync::Arc;

use samyama_graph::compare::equals;
use samyama_graph::{Graph, KeyId, Value};

use super::{Lookup, names_bytes};
use crate::value_size::value_bytes;

/// All look-ups with the same label or type and the same keys.
#[derive(Clone, Debug)]
pub(super) struct Lookups {
    /// The name of the label or relationship type.
    pub(super) of: Arc<str>,
    keys: Arc<[Arc<str>]>,
    /// The wanted values of each look-up. None if there were more than `EACH_MAX`; then every
    /// value counts as looked up.
    equal: Option<Vec<Vec<Value>>>,
    /// About how much memory the names and the values take.
    pub(super) bytes: usize,
}

impl Lookups {
    /// Maximum number of look-ups whose values are kept.
    pub(super) const EACH_MAX: usize = 4_096;

    pub(super) fn add(&mut self, equal: Vec<Value>) {
        if let Some(known) = &mut self.equal {
            self.bytes += size_of_val(&equal) + equal.iter().map(value_bytes).sum::<usize>();
            known.push(equal);
            if known.len() > Self::EACH_MAX {
                self.equal = None;
            }
        }
    }

    /// Returns whether a look-up could find an entity with these properties. `graph`
    /// resolves the names of the keys.
    pub(super) fn find(&self, graph: &Graph, property: impl Fn(KeyId) -> Value) -> bool {
        let value = |name: &Arc<str>| graph.property_key(name).map_or(Value::Null, &property);
        let values: Vec<Value> = self.keys.iter().map(value).collect();
        let fits =
            |equal: &Vec<Value>| values.iter().zip(equal).all(|(value, wanted)| may_equal(value, wanted));
        values.iter().all(|value| !value.is_null())
            && self.equal.as_ref().is_none_or(|known| known.iter().any(fits))
    }

    /// Returns whether a look-up could give another result because a property changes
    /// from `before` to `after`.
    pub(super) fn see<'v>(
        &self,
        graph: &Graph,
        key: KeyId,
        before: impl Fn() -> &'v Value,
        after: &Value,
    ) -> bool {
        let place = self.keys.iter().position(|name| graph.property_key(name) == Some(key));
        let (Some(place), Some(known)) = (place, &self.equal) else { return place.is_some() };
        known.iter().any(|equal| {
            equal.get(place).is_none_or(|wanted| may_equal(before(), wanted) || may_equal(after, wanted))
        })
    }
}

pub(super) fn lookups_of<'l>(
    list: &'l mut Vec<Lookups>,
    of: &Arc<str>,
    keys: &Arc<[Arc<str>]>,
) -> &'l mut Lookups {
    let place = list.iter().position(|one| one.of == *of && one.keys == *keys).unwrap_or_else(|| {
        let bytes = size_of::<Lookups>() + names_bytes(keys.iter().chain([of]));
        list.push(Lookups { bytes, of: Arc::clone(of), keys: Arc::clone(keys), equal: Some(Vec::new()) });
        list.len() - 1
    });
    &mut list[place]
}

pub(super) fn add_lookup(list: &mut Vec<Lookups>, of: Arc<str>, lookup: Lookup) {
    lookups_of(list, &of, &lookup.keys).add(lookup.equal);
}

pub(super) fn add_lookups(list: &mut Vec<Lookups>, more: &Lookups) {
    let lookups = lookups_of(list, &more.of, &more.keys);
    match &more.equal {
        None => lookups.equal = None,
        Some(known) => known.iter().for_each(|equal| lookups.add(equal.clone())),
    }
}

/// Returns whether two values could be equal in Cypher. Also true if that is uncertain
/// because a list contains null.
fn may_equal(one: &Value, other: &Value) -> bool {
    !one.is_null() && !other.is_null() && equals(one, other) != Some(false)
}
