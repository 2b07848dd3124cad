//! Creates the initial user.
//!
//! The leader of `system` runs a command that is a no-op if any user exists, so the user is created once even
//! if several nodes start concurrently.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rand::RngExt;
use samyama_base::log_queue::write_stderr;
use samyama_graph::Value;
use samyama_session::controller::run_command;
use samyama_session::limits::PASSWORD_CHARACTERS_MIN;
use samyama_session::node::NodeContext;

/// Neo4j's default user name.
const NAME: &str = "neo4j";
const PASSWORD_VARIABLE: &str = "SAMYAMA_INITIAL_PASSWORD";
const GENERATED_BYTES: usize = 15;
const POLL_INTERVAL: Duration = Duration::from_millis(200);

struct InitialPassword {
    hash: Arc<str>,
    /// The generated password to print, if any. Others may see the output, so the user must change it.
    generated: Option<Arc<str>>,
}

/// Creates the initial user once this node is the leader, and returns when a user exists. The password comes
/// from `file` if set, then from the environment, and is otherwise generated and printed.
pub async fn ensure_initial_user(node_context: Arc<NodeContext>, file: String) {
    let (mut prepared, mut last_error) = (None, String::new());
    let mut changes = node_context.shared_catalog().changes();
    while node_context.catalog().users.is_empty() {
        let is_leader = node_context.system().raft.current_leader() == Some(node_context.settings.node);
        if is_leader && prepared.is_none() {
            match prepare(&node_context, &file).await {
                Ok(ready) => prepared = Some(ready),
                Err(error) if error.to_string() == last_error => {}
                Err(error) => {
                    last_error = error.to_string();
                    tracing::error!(
                        "login is impossible because the initial user was not created: {last_error}"
                    );
                }
            }
        }
        if let Some(InitialPassword { hash, generated }) = prepared.as_ref().filter(|_| is_leader) {
            let arguments = vec![NAME.into(), Value::String(Arc::clone(hash)), generated.is_some().into()];
            if let Err(reason) = run_command(&node_context, "admin.createFirstUser", arguments).await {
                tracing::debug!("the initial user could not be created yet: {reason}");
            }
        }
        drop(tokio::time::timeout(POLL_INTERVAL, changes.changed()).await);
    }
    // Another node may have created the user with a different password.
    let stored = node_context.catalog().users.get(NAME).and_then(|user| user.password.clone());
    let Some(InitialPassword { generated, .. }) =
        prepared.filter(|initial| Some(&initial.hash) == stored.as_ref())
    else {
        return;
    };
    match generated {
        None => tracing::info!("user `{NAME}` was created with the given password"),
        // Print regardless of the log level, because the password is not recorded anywhere else.
        Some(password) => write_stderr(
            format!(
                "Samyama has created the user `{NAME}` with the password {password}\nIt will not be shown \
             again, and must be changed at first login: ALTER CURRENT USER SET PASSWORD FROM '...' TO \
             '...'\n"
            )
            .as_bytes(),
        ),
    }
}

async fn prepare(node_context: &NodeContext, file: &str) -> io::Result<InitialPassword> {
    let configured = configured_password(file, std::env::var(PASSWORD_VARIABLE).ok())?;
    let is_generated = configured.is_none();
    let password: Arc<str> = configured
        .unwrap_or_else(|| URL_SAFE_NO_PAD.encode(rand::rng().random::<[u8; GENERATED_BYTES]>()))
        .into();
    let hash = node_context.security.passwords.hash(&password).await.map_err(io::Error::other)?;
    Ok(InitialPassword { hash, generated: is_generated.then_some(password) })
}

/// Returns the operator-supplied password, if any.
fn configured_password(file: &str, variable: Option<String>) -> io::Result<Option<String>> {
    let (text, origin) = if file.is_empty() {
        let Some(text) = variable else { return Ok(None) };
        (text, PASSWORD_VARIABLE.to_owned())
    } else {
        let origin = format!("security.initial_password_file = {file}");
        let text = std::fs::read_to_string(file)
            .map_err(|error| io::Error::new(error.kind(), format!("{origin}: could not be read: {error}")))?;
        (text, origin)
    };
    let password = text.trim_end_matches(['\r', '\n']);
    if password.chars().count() < PASSWORD_CHARACTERS_MIN {
        let message =
            format!("{origin}: the password must have at least {PASSWORD_CHARACTERS_MIN} characters");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    Ok(Some(password.to_owned()))
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn the_password_file_overrides_the_environment() {
        let directory = tempfile::tempdir().expect("create a temporary directory");
        let path = directory.path().join("password");
        std::fs::write(&path, "from the file\n").expect("write the file");
        let file = path.to_str().expect("valid UTF-8");
        let configured =
            |file: &str, variable: Option<&str>| configured_password(file, variable.map(str::to_owned));
        assert_eq!(
            configured(file, Some("from the variable")).ok().flatten().as_deref(),
            Some("from the file")
        );
        assert_eq!(
            configured("", Some("from the variable")).ok().flatten().as_deref(),
            Some("from the variable")
        );
        assert_eq!(configured("", None).ok().flatten(), None);
        for (file, variable, expected) in
            [("/nowhere", None, "initial_password_file"), ("", Some("short"), PASSWORD_VARIABLE)]
        {
            let error = configured(file, variable).expect_err("invalid input").to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
