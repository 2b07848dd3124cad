//! Builds an index only if it fits in memory.
//!
//! The index of a constraint is required. Any other is optional: the database can serve without it, and must be
//! open to drop it.

use std::io;
use std::sync::Arc;

use samyama_graph::{Admission, IndexKind, SchemaBuild, View};
use samyama_memory::{Claim, Consumer, Demand, Load, MemoryPool, Reservation};

/// An index below this size is built even if the graphs may not grow.
const SMALL_INDEX_BYTES: usize = 256 << 10;
/// The estimate of a full-text index with a large vocabulary may take every word for a new one.
const FULL_TEXT_SCALE_MIN: f64 = 1.0 / 16.0;

/// Returns the claim of a graph that is about to be freed and loaded again.
pub fn claim_of(view: &View) -> Claim {
    let is_paused =
        |build: &SchemaBuild| matches!(build.admission(), Admission::Postponed | Admission::Paused);
    Claim {
        bytes: view.total_bytes(),
        has_paused_index: view.populations().any(|(_, build)| is_paused(build)),
    }
}

/// Makes the populating indexes of constraints ready.
pub(crate) fn build_required_indexes(view: &View, load: Option<&Load>) -> io::Result<()> {
    let check = || load.map_or(Ok(()), |load| load.admit(Demand::Stored(0)));
    let mut required = view.populations().filter(|(_, build)| build.unique_index().is_some());
    required.try_for_each(|(_, build)| build.make_ready(view, &check))
}

/// Makes the indexes of an unpublished graph ready, because they may have been online for days. Unless all
/// optional ones fit, it leaves them to the background builds, which keep room for writes.
pub(crate) fn build_indexes(view: &View, load: Option<&Load>) -> io::Result<()> {
    build_required_indexes(view, load)?;
    let optional =
        || view.populations().map(|(_, build)| build).filter(|build| build.unique_index().is_none());
    let has_room = |demand| load.is_none_or(|load| load.has_room(demand));
    if optional().all(|build| try_build(build, view, &has_room)) {
        optional().for_each(|build| build.set_ready(view));
    } else {
        for build in optional() {
            build.reset();
            build.set_admission(Admission::Postponed);
        }
    }
    Ok(())
}

/// Runs the first round while it measures the memory. Returns whether the index fits.
fn try_build(build: &SchemaBuild, view: &View, has_room: &dyn Fn(Demand) -> bool) -> bool {
    let check = || has_room(Demand::Stored(0)).then_some(()).ok_or(());
    has_room(Demand::Optional) && build.run_checked_round(view, &check).is_ok() && has_room(Demand::Optional)
}

/// The attempts to admit a background build that no statement on this node has reserved memory for.
pub(super) struct Attempts<'a> {
    build: &'a SchemaBuild,
    memory: &'a Arc<MemoryPool>,
    is_wanted: &'a dyn Fn() -> bool,
    /// Corrects the estimate of the index. It rises whenever the index turns out not to fit.
    scale: f64,
}

impl<'a> Attempts<'a> {
    pub fn new(build: &'a SchemaBuild, memory: &'a Arc<MemoryPool>, is_wanted: &'a dyn Fn() -> bool) -> Self {
        // An index that was online must not stay paused because of its estimate alone.
        let is_uncertain = build.admission() == Admission::Postponed
            && build.index().is_some_and(|index| matches!(index.kind, IndexKind::Fulltext { .. }));
        Self { build, memory, is_wanted, scale: if is_uncertain { FULL_TEXT_SCALE_MIN } else { 1.0 } }
    }

    /// Admits the build if its index fits, and otherwise pauses it. Returns whether it is admitted.
    pub fn admit(&mut self, view: &View) -> bool {
        let is_admitted = self.try_admit(view);
        self.build.set_admission(if is_admitted { Admission::Admitted } else { Admission::Paused });
        is_admitted
    }

    fn try_admit(&mut self, view: &View) -> bool {
        let Self { build, memory, is_wanted, scale } = *self;
        if build.rounds() > 0 || build.admission() == Admission::Admitted {
            return true;
        }
        let bytes = (build.size_bytes(view) as f64 * scale).ceil() as usize;
        let is_optional = build.unique_index().is_none();
        // The leader admits a new index regardless of the claims.
        let claimed_bytes = if build.admission() == Admission::Pending { 0 } else { memory.claimed_bytes() };
        // An optional index must not make the node reject writes.
        let leaves_headroom = |needed_bytes: usize| {
            memory.measure_headroom();
            !is_optional
                || bytes < SMALL_INDEX_BYTES
                || memory.idle_headroom() > claimed_bytes.saturating_add(needed_bytes as u64)
        };
        let take = |bytes| Reservation::new(Arc::clone(memory) as _, Consumer::IndexBuild, bytes).ok_or(());
        if !leaves_headroom(bytes)
            || build.reserve(bytes, |bytes| take(bytes).map(Reservation::into_resizer)).is_err()
        {
            return false;
        }
        if bytes == 0 {
            return true;
        }
        build.set_admission(Admission::Pending);
        let load = Load::begin(memory, 0, false);
        let fits =
            try_build(build, view, &|demand| is_wanted() && load.has_room(demand)) && leaves_headroom(0);
        if !fits {
            build.reset();
            build.release_memory();
            memory.measure_headroom();
            self.scale *= f64::max(2.0, 1.25 * memory.idle_headroom() as f64 / bytes as f64);
        }
        fits
    }
}
