//! A transaction that runs on a private draft: an explicit one, or an auto-commit write on the pool.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use samyama_api::{codes, gql};
use samyama_base::allocator::measured;
use samyama_base::panics;
use samyama_exec::expression::growth_of;
use samyama_exec::{
    Authorization, CancelFlag, ChangeSet, Conflict, Entity, ExecError, GraphChange, ReadSet, SecurityContext,
    SharedMemory, recheck_index_memory,
};
use samyama_graph::{ApplyError, Draft, Effect, SchemaBuild, View};

use super::checkpoint::Checkpoints;
use super::history::Effects;
use crate::engine::contained::panic_error;
use crate::engine::{self, Failed, RunOn, Statement, TransactionListing, WriteContext, WriteResult};
use crate::history::record::Origin;
use crate::host::Host;
use crate::limits::{
    CONTENDED_PLANS_PER_TRANSACTION_MAX, LIGHT_EFFECTS_MAX, LIGHT_READS_BYTES_MAX, LIGHT_RUN_TIME_MAX,
    SMALL_EFFECTS_MAX, TRANSACTION_EFFECTS_MAX,
};

/// Explains why effects no longer apply to the head, without the id of an entity that may be hidden from the user.
pub(super) fn describe_apply_error(error: &ApplyError) -> String {
    match error {
        ApplyError::UniquenessViolated { constraint, .. } => {
            format!("another transaction has taken a key of the constraint `{constraint}`")
        }
        ApplyError::ConstraintViolated(violation) => {
            format!("another transaction has violated the new constraint `{}`", violation.constraint)
        }
        other => format!("its changes no longer apply: {other}"),
    }
}

/// Why the results of statements are not valid on the head.
#[derive(Clone, Debug)]
pub(super) enum Invalidation {
    Conflict(Conflict),
    /// Its effects would cost much more than was checked against the limits.
    Cost,
}

impl Invalidation {
    pub(super) fn conflict(&self) -> Option<&Conflict> {
        if let Invalidation::Conflict(conflict) = self { Some(conflict) } else { None }
    }
}

/// Owned by the session between statements and by the writer during a statement.
pub struct Transaction {
    pub(super) id: u64,
    /// The number of the epoch to which it belongs. When that epoch ends, the transaction cannot continue.
    pub(super) generation: u64,
    /// Its snapshot: an earlier head, with the tokens of the current one.
    pub(super) before: Draft,
    /// The graph with the changes of this transaction.
    pub(super) draft: Draft,
    /// The changes of its statements so far.
    pub(super) effects: Vec<Effect>,
    pub(super) builds: Vec<Arc<SchemaBuild>>,
    pub(super) is_explicit: bool,
    /// If it has changed the schema: the size of the snapshot on which the memory for that was estimated.
    pub(super) estimated_at_bytes: Option<u64>,
    /// The cancel flag and the deadline of its last statement, which also apply to COMMIT.
    pub(super) interrupts: Option<(CancelFlag, Option<Instant>)>,
    /// The changes of all its effects, computed at COMMIT.
    pub(super) changes: Option<ChangeSet>,
    /// The number of rebases during commit, and the error if one failed.
    pub(super) rebases: u32,
    pub(super) rebuild_error: Option<ExecError>,
    /// How many of those rebases rebuilt the whole draft, other than for a new index.
    pub(super) rebuilds: u32,
    /// The previous snapshot and the commits since, if the draft can catch up by applying those.
    catch_up: Option<Box<(Draft, Vec<Effects>)>>,
    /// Whether the next rebuild has to check the memory and the weight of its index entries.
    pub(super) needs_memory_check: bool,
    memory: Option<Arc<dyn SharedMemory>>,
    /// The reads that must still hold when it commits.
    pub(super) reads: ReadSet,
    /// The other reads, under snapshot isolation. They only keep the snapshot from advancing.
    pub(super) snapshot_reads: ReadSet,
    pub(super) checkpoints: Checkpoints,
    /// The number of changes validated against since the snapshot last advanced.
    pub(super) changes_tested: usize,
    /// Why its snapshot can no longer advance.
    pub(super) pinned_by: Option<Invalidation>,
    /// Whether it has written or locked anything. Until then it is serializable on any snapshot.
    pub(super) is_writing: bool,
    /// Set when it has lost its locks for being idle.
    pub(super) is_expired: Arc<AtomicBool>,
    /// The hashes of its first plans.
    pub(super) plans: Vec<u64>,
    /// The plan and the reads of its first statements with update locks.
    pub(super) contended: Vec<(u64, ReadSet)>,
    /// The last statement's context, which determines what errors may reveal.
    pub(super) security: SecurityContext,
    pub(super) listing: TransactionListing,
    /// The number of statements whose results have left the writer.
    pub(super) results_returned: u32,
    /// The draft was discarded, and lacks the effects.
    pub(super) needs_rebuild: bool,
    /// How long its statements have run.
    pub(super) run_time: Duration,
    /// The client's idempotency key.
    pub(super) client_key: Option<Arc<str>>,
    /// The encoded results so far (`crate::stored_results`). Only stored with an idempotency key.
    pub(super) stored_results: Vec<u8>,
    /// The authorizations of its statements, all of which must still be valid at COMMIT.
    pub(super) authorizations: Vec<Arc<dyn Authorization>>,
    /// An estimate of the memory that its changes take.
    pub(super) changes_bytes: usize,
    /// The sum of the [`WriteResult::weight`] of its statements, or more after a rebuild for a new index.
    pub(super) weight: usize,
    /// The measured memory of the pages that `draft` does not share with `before`. A change of one value copies a whole page.
    pub(super) draft_bytes: isize,
    /// The view pinned by the last statement's rows or lock. The next statement copies pages from it, so
    /// dropping it afterward measures the freed memory.
    pub(super) last_view: Option<View>,
    /// Whether its idempotency key is recorded even if it changes nothing.
    pub(super) claims_key: bool,
    /// The origin of its first write, plus metadata added by its statements.
    pub(super) origin: Origin,
}

impl Transaction {
    pub(super) fn new(id: u64, generation: u64, head: &Draft, client_key: Option<Arc<str>>) -> Self {
        Self {
            id,
            generation,
            before: head.clone(),
            draft: head.clone(),
            effects: Vec::new(),
            builds: Vec::new(),
            is_explicit: false,
            estimated_at_bytes: None,
            interrupts: None,
            changes: None,
            rebases: 0,
            rebuild_error: None,
            rebuilds: 0,
            catch_up: None,
            needs_memory_check: false,
            memory: None,
            reads: ReadSet::default(),
            snapshot_reads: ReadSet::default(),
            checkpoints: Checkpoints::default(),
            changes_tested: 0,
            pinned_by: None,
            is_writing: false,
            is_expired: Arc::default(),
            plans: Vec::new(),
            contended: Vec::new(),
            security: SecurityContext::default(),
            listing: TransactionListing::default(),
            results_returned: 0,
            needs_rebuild: false,
            run_time: Duration::ZERO,
            client_key,
            stored_results: Vec::new(),
            authorizations: Vec::new(),
            changes_bytes: 0,
            weight: 0,
            draft_bytes: 0,
            last_view: None,
            claims_key: false,
            origin: Origin::default(),
        }
    }

    /// Returns whether rebuilding its draft for each statement would cost too much.
    pub(super) fn is_large(&self) -> bool {
        self.weight > SMALL_EFFECTS_MAX
    }

    /// Returns whether it has created or dropped an index or constraint, or waits for one.
    pub(super) fn changes_schema(&self) -> bool {
        self.estimated_at_bytes.is_some() || !self.builds.is_empty()
    }

    /// Returns its weight including a statement. That of an auto-commit write that was suspended already does.
    pub(super) fn weight_with(&self, added: &WriteResult) -> usize {
        if self.is_explicit { self.weight + added.weight } else { self.weight.max(added.weight) }
    }

    /// Checks that it can commit with the effects of another statement. The error describes the limit.
    pub(super) fn check_size(&self, added: &WriteResult, head: &Draft) -> Result<(), String> {
        if self.effects.len() + added.effects.len() > TRANSACTION_EFFECTS_MAX {
            return Err(format!("it has more than {TRANSACTION_EFFECTS_MAX} changes"));
        }
        // A schema change cannot be reordered with other commits, so the writer has to apply the whole
        // transaction again. An empty database has no traffic to stall, and an atomic restore needs this.
        let is_heavy = self.weight_with(added) > LIGHT_EFFECTS_MAX;
        if is_heavy && self.estimated_at_bytes.is_some() && head.node_count() > 0 {
            return Err(format!(
                "it combines a schema change with more than {LIGHT_EFFECTS_MAX} changes, where a long value \
                 counts as several"
            ));
        }
        Ok(())
    }

    /// Returns whether rebuilding its draft may take too long for the writer.
    pub(super) fn needs_pool(&self) -> bool {
        self.is_large() || self.changes_schema() || self.needs_memory_check
    }

    /// Returns whether the head has an index in which the memory of its entries is not accounted for.
    pub(super) fn misses_index_of(&self, head: &Draft) -> bool {
        head.next_index_id() != self.before.next_index_id() || self.draft.lacks_index_of(head)
    }

    /// Tokens are not transactional: an explicit transaction commits its own after each statement, and sees all others.
    pub(super) fn adopt_tokens(&mut self, head: &Draft) {
        self.before.adopt_tokens(head);
        self.draft.adopt_tokens(head);
    }

    /// Moves its snapshot. The caller has validated it up to there.
    pub(super) fn move_to(&mut self, head: &Draft) {
        self.needs_memory_check |= self.misses_index_of(head);
        (self.before, self.changes_tested, self.needs_rebuild) = (head.clone(), 0, true);
        self.checkpoints = Checkpoints::default();
    }

    /// Moves its snapshot for a commit. `between` has the commits that it passes, if applying them is cheaper than a rebuild.
    pub(super) fn rebase(&mut self, head: &Draft, between: Option<Vec<Effects>>) {
        let previous = self.before.clone();
        self.move_to(head);
        self.rebases += 1;
        self.catch_up =
            between.filter(|_| !self.needs_memory_check).map(|between| Box::new((previous, between)));
    }

    /// Updates the draft after [`Transaction::rebase`]. `last` has the effects of an auto-commit write.
    pub(super) fn finish_rebase(&mut self, last: &[Effect]) {
        if let Some((previous, between)) = self.catch_up.take().map(|boxed| *boxed) {
            let (draft, between) =
                (std::mem::take(&mut self.draft), between.iter().flat_map(|effects| effects.iter()));
            if let Ok(Some(draft)) = panics::contained(|| draft.rebased(&previous, &self.before, between)) {
                (self.draft, self.needs_rebuild) = (draft, false);
            }
        }
        self.rebuilds += u32::from(self.needs_rebuild && !self.needs_memory_check);
        self.rebuild_error = self.rebuild(last).err();
    }

    /// Frees the draft. The next statement rebuilds it from the snapshot and the effects.
    pub(super) fn discard_draft(&mut self) {
        (self.needs_rebuild, self.last_view, self.draft) = (true, None, self.before.clone());
    }

    /// Records the outcome for `contention.rs`.
    pub(super) fn record_plan(&mut self, plan: u64, contended: Option<&ReadSet>) {
        if self.plans.len() < CONTENDED_PLANS_PER_TRANSACTION_MAX && !self.plans.contains(&plan) {
            self.plans.push(plan);
        }
        if self.contended.len() < CONTENDED_PLANS_PER_TRANSACTION_MAX {
            self.contended.extend(contended.map(|reads| (plan, reads.clone())));
        }
    }

    /// Runs a statement on the draft.
    pub(super) fn run(
        &mut self,
        host: &dyn Host,
        statement: &Statement,
        run_on: RunOn,
        context: &WriteContext,
    ) -> Result<WriteResult, Failed> {
        let started = host.now();
        self.memory.clone_from(&statement.resources.memory);
        self.rebuild(&[]).map_err(|error| Failed { error, dirty: true })?;
        self.interrupts = Some((statement.cancel.clone(), statement.deadline));
        let result = engine::run_write(host, statement, &mut self.draft, run_on, context);
        self.run_time += host.now() - started;
        let (mut result, entries_max) = (result?, context.read_set_entries_max);
        if result.effects.iter().any(Effect::changes_schema) {
            self.estimated_at_bytes.get_or_insert(self.before.size_bytes());
        }
        // Beyond this, the lock on its keys would soon cover their whole label.
        if self.is_explicit && self.effects.len() + result.effects.len() <= entries_max / 2 {
            result.reads.add_unique_keys(GraphChange::from_effects(&result.effects), &self.draft);
        }
        if matches!(run_on, RunOn::Pool) {
            result.changes = Some(ChangeSet::new(&result.effects, &self.before, &self.draft, entries_max));
        }
        Ok(result)
    }

    /// Rebuilds a discarded draft from the snapshot, the effects, and any final statement's effects.
    fn rebuild(&mut self, last: &[Effect]) -> Result<(), ExecError> {
        if !std::mem::take(&mut self.needs_rebuild) {
            return Ok(());
        }
        (self.last_view, self.draft) = (None, self.before.clone());
        let effects = std::mem::take(&mut self.effects);
        let mut weight = 0;
        let apply_all = || {
            effects.iter().chain(last).try_for_each(|effect| {
                // A new index may make the effect more expensive.
                if self.needs_memory_check {
                    weight += self.draft.weight_of(effect, growth_of(effect));
                }
                self.reapply(effect)
            })
        };
        let (applied, bytes) = measured(|| panics::contained(apply_all));
        self.weight = self.weight.max(weight);
        (self.effects, self.needs_memory_check) = (effects, false);
        self.draft_bytes = bytes;
        applied.unwrap_or_else(|id| Err(panic_error(id)))
    }

    /// Applies an effect to a newer snapshot, where it may need more memory in indexes than was checked.
    fn reapply(&mut self, effect: &Effect) -> Result<(), ExecError> {
        let created = self.draft.build_for(effect);
        self.builds
            .extend(created.filter(|build| !self.builds.iter().any(|known| Arc::ptr_eq(known, build))));
        if let Some(memory) = self.memory.as_ref().filter(|_| self.needs_memory_check) {
            recheck_index_memory(&self.draft, effect, memory)?;
        }
        self.draft.apply_uncommitted(effect).map_err(|error| {
            let message = format!("Run the transaction again: {}.", describe_apply_error(&error));
            ExecError::database_error(codes::OUTDATED, gql::CONFLICT, message)
        })
    }

    /// Explains an invalidation without revealing data hidden from the user.
    pub(super) fn explain(&self, cause: &Invalidation, head: &Draft) -> String {
        match cause {
            Invalidation::Conflict(conflict) => {
                let action = self.describe(conflict.change, head).unwrap_or_else(|| "changed data".into());
                format!("another transaction has {action}, which conflicts with what this one read")
            }
            Invalidation::Cost => "another transaction has added many labels or relationship types to a node that this one changes".into(),
        }
    }

    fn describe(&self, change: GraphChange, head: &Draft) -> Option<String> {
        let Some(entity) = change.entity() else { return Some("changed an index or constraint".into()) };
        let exists = entity.exists(head);
        let view = if exists { head.view() } else { self.before.view() };
        let seen = self.security.visible_view(&view);
        let name = match entity {
            _ if self.security.is_on_system || !entity.exists(&seen) => return None,
            Entity::Node(id) => format!("node {}", id.0),
            Entity::Relationship(id) => format!("relationship {}", id.0),
        };
        Some(match change {
            _ if !exists => format!("deleted {name}"),
            GraphChange::Property(_, key)
                if seen.is_restricted() && entity.property(&seen, key).is_null() =>
            {
                return None;
            }
            GraphChange::Property(_, key) => {
                format!("changed the property `{}` of {name}", head.property_key_name(key))
            }
            GraphChange::Label(..) => format!("changed the labels of {name}"),
            _ => format!("created {name}"),
        })
    }

    /// Returns whether validating it and applying its effects again may take too long for a serving thread.
    pub(super) fn is_heavy(&self) -> bool {
        self.run_time > LIGHT_RUN_TIME_MAX
            || self.changes_schema()
            || self.weight > LIGHT_EFFECTS_MAX
            || self.reads.memory_bytes() > LIGHT_READS_BYTES_MAX
    }

    /// Estimates the memory that it keeps between two statements.
    pub fn memory_bytes(&self) -> usize {
        let growth = self.draft.size_bytes().saturating_sub(self.before.size_bytes()) as usize;
        self.changes_bytes.max(growth).max(self.draft_bytes.try_into().unwrap_or(0))
            + self.reads.memory_bytes()
            + self.snapshot_reads.memory_bytes()
            + self.contended.iter().map(|(_, reads)| reads.memory_bytes()).sum::<usize>()
            + self.stored_results.capacity()
    }

    pub fn id(&self) -> u64 {
        self.id
    }

    /// Returns the number of the last transaction in its snapshot.
    pub(super) fn base(&self) -> u64 {
        self.before.transaction_number()
    }
}
