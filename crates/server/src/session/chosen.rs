//! Chooses the database of a statement: the one that the client names, the home database of its user, the one
//! after USE, or the one with the users and the list of databases, if the statement changes those. Waits for a
//! database that is being opened.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_bolt::{Failure, TransactionOptions};
use samyama_exec::Parameters;
use samyama_exec::plan::UsedGraph;
use samyama_raft::GroupId;

use super::admit::{Admitted, changes_accounts};
use super::options::{self, Terms};
use super::routing::served_elsewhere;
use super::{BoltSession, databases};
use crate::databases::Named;
use crate::databases::waiting::{self, Awaited};
use crate::failures::{self, of_execution, of_read};
use crate::plan_cache::Prepared;
use crate::principal::Principal;

/// How often a session looks whether the members of a new database are known.
const MEMBERS_LOOK: Duration = Duration::from_millis(5);

impl BoltSession {
    /// Checks the options of a transaction and finds its database. Returns the options with the name of that
    /// database, because another member may know another home database of the user. `may_write` says whether the
    /// transaction is known to write, or is an explicit one in WRITE mode.
    pub(super) async fn terms(
        &self,
        mut options: TransactionOptions,
        may_write: bool,
    ) -> Result<(Arc<Terms>, TransactionOptions), Failure> {
        if self.identity.is_relayed()
            && let Some(mark) = options.database.take_if(|name| name.contains('/'))
        {
            return Box::pin(self.terms_by_mark(&mark, options)).await;
        }
        let is_unnamed = options.database.is_none();
        if is_unnamed {
            let level = || options::read_level(&options.metadata, self.process.settings.level);
            if self.acting_user(options.impersonated_user.as_ref()).is_some()
                && (may_write || !level()?.allows_stale_data())
            {
                Box::pin(self.catch_up_with_list(options.received)).await?;
            }
            options.database = self.home_of_user(options.impersonated_user.as_ref());
        }
        let check = || options::check(&options, &self.databases, &self.process.settings);
        if options.database.as_deref().is_some_and(|name| self.is_alias(name))
            && !check().is_ok_and(|terms| terms.is_stale_read())
        {
            Box::pin(self.catch_up_with_list(options.received)).await?;
        }
        self.terms_as_listed(options, is_unnamed).await
    }

    /// Like [`BoltSession::terms`], for exactly the database that a relaying member means. Fails if that was dropped, even
    /// if another database or an alias has its name now.
    async fn terms_by_mark(
        &self,
        mark: &str,
        options: TransactionOptions,
    ) -> Result<(Arc<Terms>, TransactionOptions), Failure> {
        let name = mark.split_once('/').map_or(mark, |(name, _)| name);
        let options = TransactionOptions { database: Some(name.into()), ..options };
        let (terms, options) = self.terms_as_listed(options, false).await?;
        if *terms.database.mark == *mark { Ok((terms, options)) } else { Err(databases::closed(name)) }
    }

    /// Like [`BoltSession::terms`], with the aliases as this node knows them now.
    async fn terms_as_listed(
        &self,
        mut options: TransactionOptions,
        is_unnamed: bool,
    ) -> Result<(Arc<Terms>, TransactionOptions), Failure> {
        let check = || options::check(&options, &self.databases, &self.process.settings);
        let mut terms = match check() {
            Err(failure) if is_about_database(&failure) => {
                Box::pin(self.wait_for_database(options.database.as_deref())).await?;
                check()?
            }
            checked => checked?,
        };
        terms.unnamed = is_unnamed;
        if !terms.system {
            options.database = Some(Arc::clone(&terms.database.name));
        }
        Ok((Arc::new(terms), options))
    }

    /// Returns whether a name is an alias, as far as this node knows.
    pub(super) fn is_alias(&self, name: &str) -> bool {
        self.process.home().shared.with_published(|published| {
            let list = published.view.databases();
            list.aliases().next().is_some() && list.target(&name.to_lowercase()).is_some()
        })
    }

    /// Makes sure that this node's list has the target of an alias that a statement must use.
    ///
    /// # Errors
    /// The open transaction may have changed the alias, and the list has only committed changes.
    pub(super) async fn refresh_alias(&self, alias: &str, terms: &Terms) -> Result<(), Failure> {
        if self.open.as_ref().is_some_and(|open| open.changes_accounts) {
            return Err(failures::alias_after_command(alias));
        }
        if terms.is_stale_read() { Ok(()) } else { self.catch_up_with_list(None).await }
    }

    /// Waits until this node has applied every change of aliases and home databases that was acknowledged before a request
    /// was `received`, or before this call if that time is None. A node that is behind would otherwise write to the database
    /// for which an alias stood before. Pipelined requests that arrived together share one read index.
    pub(super) async fn catch_up_with_list(&self, received: Option<Instant>) -> Result<(), Failure> {
        let (home, timeout) = (self.process.home(), self.process.settings.read_timeout);
        let point = match received.and_then(|received| home.point_since(received.max(self.written_at))) {
            Some((point, _)) => point,
            None => self.interrupt.guard(home.read_point()).await?.map_err(|error| of_read(&error))?,
        };
        let is_applied = self.interrupt.guard(home.shared.wait_for(point, timeout)).await?;
        if is_applied { Ok(()) } else { Err(failures::list_behind()) }
    }

    /// Returns the name of the client's user, or of the one as whom it acts.
    pub(super) fn acting_user<'a>(&'a self, impersonated: Option<&'a Arc<str>>) -> Option<&'a Arc<str>> {
        match (impersonated, self.identity.principal()) {
            (Some(user), _) | (None, Principal::User(user)) => Some(user),
            (None, Principal::External(user)) => Some(&user.name),
            _ => None,
        }
    }

    /// Returns the home database of the client's user, or of the one as whom it acts. Returns None if that user
    /// has none of its own. The database may not exist: no other one takes its place then.
    pub(super) fn home_of_user(&self, impersonated: Option<&Arc<str>>) -> Option<Arc<str>> {
        let user = self.acting_user(impersonated)?;
        let shared = &self.process.home().shared;
        shared.with_published(|published| published.view.accounts().user(user)?.home_database.clone())
    }

    /// Waits until a database is open, if this node is opening it, or if it may have been created a moment ago by
    /// way of another member.
    pub(super) async fn wait_for_database(&self, name: Option<&str>) -> Result<(), Failure> {
        let Some(name) = name else { return Ok(()) };
        let timeout = self.process.settings.read_timeout;
        if matches!(self.process.database(name), Named::Missing) {
            // Whatever the outcome, the next look decides.
            let asking = Box::pin(self.process.home().read_point_within(timeout));
            drop(self.interrupt.guard(asking).await?);
        }
        let is_done = || !matches!(self.process.database(name), Named::Opening(_));
        self.interrupt.guard(Box::pin(self.wait_until(timeout, is_done))).await?;
        databases::find(&self.process, Some(name)).map(drop)
    }

    /// Waits until this node knows the members of a database. It may have been created a moment ago.
    pub(super) async fn wait_for_members(&self, name: Option<&str>) -> Result<(), Failure> {
        let is_home = name.is_none_or(|name| name.eq_ignore_ascii_case(&self.process.home().name));
        let is_elsewhere = || served_elsewhere(&self.process, name).is_some();
        if is_elsewhere() || is_home && self.process.quarantined(GroupId::FIRST).is_some() {
            return Ok(());
        }
        match self.wait_for_database(name).await {
            Err(_) if is_elsewhere() => return Ok(()),
            waited => waited?,
        }
        let database = databases::find(&self.process, name)?;
        let deadline = Instant::now() + self.process.settings.read_timeout;
        while database.raft.status().members.is_empty() && Instant::now() < deadline {
            self.interrupt.guard(Box::pin(tokio::time::sleep(MEMBERS_LOOK))).await?;
        }
        Ok(())
    }

    /// Waits until `is_done` returns true, which can change when a database is opened or closed.
    async fn wait_until(&self, limit: Duration, is_done: impl Fn() -> bool) -> bool {
        let deadline = Instant::now() + limit;
        loop {
            let mut changed = pin!(self.process.databases_changed());
            changed.as_mut().enable();
            if is_done() {
                return true;
            }
            if tokio::time::timeout_at(deadline.into(), changed).await.is_err() {
                return is_done();
            }
        }
    }

    /// Returns the database to which a statement belongs, if that is another one than its transaction's. The answer never
    /// depends on earlier statements: after `CREATE ROLE` in a session on `films`, a `DELETE` is still for `films`.
    pub(super) fn named_database(&self, prepared: &Prepared, terms: &Terms) -> Option<Arc<str>> {
        let home = &self.process.home().name;
        let name = match prepared.plan.database() {
            _ if changes_accounts(&prepared.plan) => home,
            Some(name) => name,
            None if terms.default_database == terms.database.name => return None,
            None => &terms.default_database,
        };
        let is_this = match self.process.database(name) {
            Named::Open(database) => terms.database.name == database.name,
            _ => false,
        };
        (!is_this).then(|| Arc::clone(name))
    }

    /// Returns the terms and the options of a transaction for another database than that of `terms`. `options` are
    /// those of an auto-commit statement, and None inside a transaction. If `name` is an alias, the caller has caught up.
    pub(super) async fn terms_in(
        &self,
        name: Arc<str>,
        terms: &Terms,
        options: Option<TransactionOptions>,
    ) -> Result<(Arc<Terms>, TransactionOptions), Failure> {
        let options = match (options, &self.open) {
            (Some(options), _) => options,
            // The first statement of a transaction decides for which database it is.
            (None, Some(open)) if open.is_untouched() && self.results.len() == 0 => open.options.clone(),
            _ => return Err(failures::another_database(&terms.database.name, &name)),
        };
        let options = TransactionOptions { database: Some(name), ..options };
        let (moved, options) = self.terms_as_listed(options, false).await?;
        let (deadline, default_database) = (terms.deadline, Arc::clone(&terms.default_database));
        Ok((Arc::new(Terms { deadline, default_database, ..(*moved).clone() }), options))
    }

    /// Checks that a statement names no other graph, unless its database is a composite one.
    pub(super) fn check_graphs(&self, prepared: &Prepared, terms: &Terms) -> Result<(), Failure> {
        let is_own = |graph: &UsedGraph| match self.process.database(&graph.name) {
            Named::Open(database) => !graph.is_dynamic && database.name == terms.database.name,
            _ => false,
        };
        match prepared.plan.graphs().iter().find(|graph| !is_own(graph)) {
            Some(graph) => Err(failures::several_graphs(&graph.name, graph.is_dynamic)),
            None => Ok(()),
        }
    }

    /// Returns the database for whose change the client wants to wait, and for how long at most.
    pub(super) fn awaited_database(&self, admitted: &Admitted) -> Result<Option<Awaited>, Failure> {
        let parameters = Parameters {
            named: Arc::clone(&admitted.parameters),
            literals: admitted.prepared.literals.to_vec(),
        };
        let awaited = admitted.prepared.plan.awaited_database(&parameters);
        let awaited = awaited.map_err(|error| of_execution(&error, false))?;
        Ok(awaited.map(|(name, seconds)| Awaited::new(&self.process, name, Duration::from_secs(seconds))))
    }

    /// Waits until the cluster has done what the list of databases says.
    ///
    /// # Errors
    /// When the time is over, and a running database has no leader or is not where it should be, or a stopped or dropped one
    /// may still accept writes.
    pub(super) async fn wait_for_change(&self, awaited: &Awaited) -> Result<(), Failure> {
        // The command is committed, so no failure of the wait may be one that drivers answer by running it again.
        let waited = self.interrupt.guard(Box::pin(waiting::until_done(&self.process, awaited))).await;
        let Err(missing) = waited.unwrap_or_else(|_| Err("the wait was interrupted".into())) else {
            return Ok(());
        };
        let message = format!(
            "The command has taken effect, but it is not complete for the database `{}`: {missing}. The cluster goes on with \
             it; `samyama cluster status` shows how far it has come.",
            awaited.name
        );
        Err(failures::failure("Neo.DatabaseError.Database.UnableToStartDatabase", "08N09", message))
    }
}

fn is_about_database(failure: &Failure) -> bool {
    failure.code == failures::DATABASE_NOT_FOUND || failure.code == failures::DATABASE_UNAVAILABLE
}
