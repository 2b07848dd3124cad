//! Builds the indexes of a graph that is being loaded. They may have been online for days.

use std::io;

use samyama_graph::{SchemaBuild, View};
use samyama_memory::{Demand, Load};

/// Which indexes must fit in memory for a load to succeed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Indexes {
    /// Those of constraints. The database can serve without the others, and must be open to drop them.
    Required,
    All,
}

/// Makes the populating indexes ready. From the first optional one that does not fit, it leaves them to the
/// background builds, which wait for memory.
pub(super) fn build_indexes(view: &View, load: Option<&Load>, indexes: Indexes) -> io::Result<()> {
    let builds = view.populations().map(|(_, build)| &**build);
    let (required, optional): (Vec<_>, Vec<_>) =
        builds.partition(|build| indexes == Indexes::All || build.unique_index().is_some());
    for build in required {
        // A violated constraint is reported when its index is installed.
        drop(build.run_checked_round(view, &|| load.map_or(Ok(()), |load| load.admit(Demand::Stored(0))))?);
        build.set_ready(view);
    }
    optional
        .into_iter()
        .take_while(|build| try_build(build, view, load))
        .for_each(|build| build.set_ready(view));
    Ok(())
}

fn try_build(build: &SchemaBuild, view: &View, load: Option<&Load>) -> bool {
    let check = |demand| if load.is_none_or(|load| load.has_room(demand)) { Ok(()) } else { Err(()) };
    let built =
        check(Demand::Final).and_then(|()| build.run_checked_round(view, &|| check(Demand::Stored(0))));
    built.and_then(|_| check(Demand::Final)).inspect_err(|()| build.reset()).is_ok()
}
