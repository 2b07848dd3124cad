//! The field names of temporal values and points, which are case-insensitive.

use std::borrow::Cow;
use std::sync::Arc;

use samyama_graph::Map;
use smallvec::SmallVec;

use crate::ExecError;

/// Returns a name in lower case. No valid name needs an allocation.
pub(super) fn lower_case(name: &str) -> SmallVec<u8, 24> {
    name.bytes().map(|byte| byte.to_ascii_lowercase()).collect()
}

/// Normalizes the case of keys that match one of `names`.
pub(super) fn with_canonical_keys<'m>(map: &'m Map, names: &[&[&str]]) -> Result<Cow<'m, Map>, ExecError> {
    let canonical = |key: &str| {
        let mut names = names.iter().copied().flatten().copied();
        names.find(|name| name.eq_ignore_ascii_case(key)).filter(|name| *name != key)
    };
    if map.iter().all(|(key, _)| canonical(key).is_none()) {
        return Ok(Cow::Borrowed(map));
    }
    let entries = map
        .iter()
        .map(|(key, value)| (canonical(key).map_or_else(|| Arc::clone(key), Arc::from), value.clone()));
    Map::from_distinct(entries.collect()).map(Cow::Owned).map_err(|key| {
        let message = format!("Duplicate field `{key}`: field names are case-insensitive");
        ExecError::argument_error("InvalidArgumentValue", message)
    })
}
