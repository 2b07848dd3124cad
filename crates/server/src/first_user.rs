//! Creates the first user, because nobody could log on without one.
//!
//! The node that leads does it, with a write in the writer that changes nothing if there is a user already. So the
//! user is created once, also if several nodes start together.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rand::RngExt;
use samyama_base::clock::now_ns;
use samyama_exec::{CancelFlag, CompletedWaits, Parameters, SecurityContext};
use samyama_graph::User;
use samyama_replica::engine::first_user::{FirstUser, NAME};
use samyama_replica::engine::{Program, Statement};
use samyama_replica::keys::TransactionKeys;
use samyama_replica::writer::{JobKind, Reply};
use samyama_session::database::Database;
use samyama_session::node::NodeContext;

const ROLE: &str = "admin";
/// The environment variable with the first password.
const VARIABLE: &str = "SAMYAMA_INITIAL_PASSWORD";
const PASSWORD_CHARACTERS_MIN: usize = 8;
const DRAWN_BYTES: usize = 15;
/// The interval at which a node looks whether it has to create the user.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The first password, and the user who gets it.
struct FirstCredentials {
    user: Arc<User>,
    /// The password, if it was drawn and has to be told.
    drawn: Option<Arc<str>>,
}

/// Creates the first user as soon as this node leads. Returns when there is a user. `file` contains the password;
/// if it is empty, the password comes from the environment, or is drawn and printed.
pub async fn ensure_first_user(node_context: Arc<NodeContext>, file: String) {
    let mut prepared: Option<FirstCredentials> = None;
    let mut last_error = String::new();
    loop {
        let database = node_context.home();
        if has_user(database) {
            // Another node may have created the user. Then its password holds.
            if let Some(prepared) = prepared.filter(|prepared| is_in_force(database, prepared)) {
                announce(&prepared);
            }
            return;
        }
        if database.raft.leader_now() == Some(node_context.settings.node)
            && node_context.security.members_know_accounts()
        {
            if prepared.is_none() {
                match prepare(&node_context, &file).await {
                    Ok(ready) => prepared = Some(ready),
                    Err(error) if error.to_string() == last_error => {}
                    Err(error) => {
                        last_error = error.to_string();
                        tracing::error!("nobody can log on, because there is no first user: {last_error}");
                    }
                }
            }
            if let Some(prepared) = &prepared {
                create(&node_context, prepared).await;
            }
        }
        if !has_user(node_context.home()) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

fn has_user(database: &Database) -> bool {
    database.replica.with_published(|published| published.view.accounts().users().next().is_some())
}

fn is_in_force(database: &Database, prepared: &FirstCredentials) -> bool {
    let is_same = |user: &Arc<User>| user.password == prepared.user.password;
    database.replica.with_published(|published| published.view.accounts().user(NAME).is_some_and(is_same))
}

async fn prepare(node_context: &NodeContext, file: &str) -> io::Result<FirstCredentials> {
    let given = given_password(file, std::env::var(VARIABLE).ok())?;
    let is_drawn = given.is_none();
    let password: Arc<str> =
        given.unwrap_or_else(|| URL_SAFE_NO_PAD.encode(rand::rng().random::<[u8; DRAWN_BYTES]>())).into();
    let hash = node_context.security.passwords.hash(&password).await.map_err(io::Error::other)?;
    let user = User {
        password: Some(hash),
        // It stands in the node's output, where others may read it later.
        must_change_password: is_drawn,
        roles: vec![ROLE.into()],
        ..User::default()
    };
    Ok(FirstCredentials { user: Arc::new(user), drawn: is_drawn.then_some(password) })
}

/// Returns the password that the operator has chosen, if any.
fn given_password(file: &str, variable: Option<String>) -> io::Result<Option<String>> {
    let (text, origin) = if file.is_empty() {
        let Some(text) = variable else { return Ok(None) };
        (text, VARIABLE.to_owned())
    } else {
        let origin = format!("security.initial_password_file = {file}");
        let text = std::fs::read_to_string(file)
            .map_err(|error| io::Error::new(error.kind(), format!("{origin}: it cannot be read: {error}")))?;
        (text, origin)
    };
    let password = text.trim_end_matches(['\r', '\n']);
    if password.chars().count() < PASSWORD_CHARACTERS_MIN {
        let what = format!("{origin}: the password has less than {PASSWORD_CHARACTERS_MIN} characters");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
    }
    Ok(Some(password.to_owned()))
}

/// Runs the statement in the writer. Its outcome is in the graph, so the reply is only logged.
async fn create(node_context: &NodeContext, prepared: &FirstCredentials) {
    let database = node_context.home();
    let statement = Arc::new(Statement {
        program: Program::FirstUser(FirstUser(Arc::clone(&prepared.user))),
        parameters: Parameters::default(),
        memory_bytes_max: node_context.settings.query_memory_bytes_max,
        deadline: None,
        cancel: CancelFlag::default(),
        exclusive_timeout: std::time::Duration::from_secs(60),
        transaction_ns: now_ns(),
        resources: Arc::default(),
        security: SecurityContext::default(),
        keys: TransactionKeys::default(),
        takes_key: false,
        digest: 0,
        waits: CompletedWaits::default(),
    });
    if let Reply::Refused(refusal) = database.writer.run(JobKind::Write { statement }).await {
        tracing::debug!(?refusal, "the first user could not be created yet");
    }
}

fn announce(prepared: &FirstCredentials) {
    match &prepared.drawn {
        None => tracing::info!("user `{NAME}` was created with the given password"),
        // It must be seen whatever the log's level is, and it is written nowhere else.
        Some(password) => eprintln!(
            "Samyama has created the user `{NAME}` with the password {password}\nIt is not shown again, and has to be changed at \
             the first logon: ALTER CURRENT USER SET PASSWORD FROM '...' TO '...'"
        ),
    }
}

#[cfg(test)]
mod tests {
    use samyama_graph::Draft;

    use super::*;

    #[test]
    fn a_password_comes_from_the_file_or_else_from_the_environment() {
        let directory = tempfile::tempdir().expect("there is a temporary directory");
        let path = directory.path().join("password");
        std::fs::write(&path, "of the file\n").expect("it is written");
        let file = path.to_str().expect("it is a text");
        let given = |file: &str, variable: Option<&str>| given_password(file, variable.map(str::to_owned));
        assert_eq!(given(file, Some("of the variable")).ok().flatten().as_deref(), Some("of the file"));
        assert_eq!(given("", Some("of the variable")).ok().flatten().as_deref(), Some("of the variable"));
        assert_eq!(given("", None).ok().flatten(), None);
        for (file, variable, named) in
            [("/nowhere", None, "initial_password_file"), ("", Some("short"), VARIABLE)]
        {
            let error = given(file, variable).expect_err("it cannot be used").to_string();
            assert!(error.contains(named), "{error}");
        }
    }

    #[test]
    fn there_is_one_first_user() {
        let mut draft = Draft::default();
        let user = |password: &str| User { password: Some(password.into()), ..User::default() };
        let create = |draft: &mut Draft, password| {
            FirstUser(Arc::new(user(password))).create(draft).map(|ran| ran.effects.len()).ok()
        };
        assert_eq!(create(&mut draft, "one"), Some(1));
        assert_eq!(create(&mut draft, "two"), Some(0));
        assert_eq!(
            draft.accounts().user(NAME).and_then(|user| user.password.clone()).as_deref(),
            Some("one")
        );
    }
}
