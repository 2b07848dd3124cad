//! Builds an index only if it fits in memory.
//!
//! The index of a constraint is required. Any other is optional: the database can serve without it, and must be
//! open to drop it.

use std::io;
use std::sync::Arc;

use samyama_graph::{SchemaBuild, View};
use samyama_memory::{Consumer, Demand, Load, MemoryPool, Reservation};

/// Makes the populating indexes of constraints ready.
pub(crate) fn build_required_indexes(view: &View, load: Option<&Load>) -> io::Result<()> {
    for (_, build) in view.populations().filter(|(_, build)| build.unique_index().is_some()) {
        // A violated constraint is reported when its index is installed.
        drop(build.run_checked_round(view, &|| load.map_or(Ok(()), |load| load.admit(Demand::Stored(0))))?);
        build.set_ready(view);
    }
    Ok(())
}

/// Makes the indexes of an unpublished graph ready, because they may have been online for days. From the first
/// optional one that does not fit, it leaves them to the background builds.
pub(crate) fn build_indexes(view: &View, load: Option<&Load>) -> io::Result<()> {
    build_required_indexes(view, load)?;
    let optional = view.populations().map(|(_, build)| build).filter(|build| build.unique_index().is_none());
    let has_room = |demand| load.is_none_or(|load| load.has_room(demand));
    optional.take_while(|build| try_build(build, view, &has_room)).for_each(|build| build.set_ready(view));
    Ok(())
}

/// Runs the first round while it measures the memory. Keeps nothing if the index does not fit.
fn try_build(build: &SchemaBuild, view: &View, has_room: &dyn Fn(Demand) -> bool) -> bool {
    let check = |demand| if has_room(demand) { Ok(()) } else { Err(()) };
    let build_and_check =
        || build.run_checked_round(view, &|| check(Demand::Stored(0))).and_then(|_| check(Demand::Optional));
    has_room(Demand::Optional) && build_and_check().inspect_err(|()| build.reset()).is_ok()
}

/// The attempts to admit a background build that no statement on this node has reserved memory for.
pub(super) struct Admission<'a> {
    pub build: &'a SchemaBuild,
    pub memory: &'a Arc<MemoryPool>,
    pub is_wanted: &'a dyn Fn() -> bool,
    /// Doubles whenever the index turns out to be larger than what was reserved.
    pub estimate_factor: usize,
    /// Allows one attempt whose estimate does not fit. That of a full-text index can be many times too high.
    pub may_ignore_estimate: bool,
}

impl Admission<'_> {
    /// Returns whether the build is admitted now.
    pub fn attempt(&mut self, view: &View) -> bool {
        let Self { build, memory, is_wanted, .. } = *self;
        let take = |bytes| {
            // At startup, the data of all databases comes first.
            let reserve = || Reservation::new(Arc::clone(memory) as _, Consumer::IndexBuild, bytes);
            memory.is_started().then(reserve).flatten().map(Reservation::into_resizer).ok_or(())
        };
        let is_new = build.rounds() == 0 && !build.is_admitted();
        let bytes = if is_new { build.size_bytes(view).saturating_mul(self.estimate_factor) } else { 0 };
        let is_reserved = build.reserve(bytes, take).is_ok();
        if !is_reserved && !std::mem::take(&mut self.may_ignore_estimate) {
            return false;
        }
        if bytes > 0 && build.unique_index().is_none() {
            let load = Load::begin(memory, 0, false);
            if !try_build(build, view, &|demand| is_wanted() && load.has_room(demand)) {
                build.release_memory();
                self.estimate_factor = self.estimate_factor.saturating_mul(1 + usize::from(is_reserved));
                return false;
            }
        }
        build.admit(0, take).is_ok()
    }
}
