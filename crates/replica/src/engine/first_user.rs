//! The write that creates the first user.

use std::sync::Arc;

use samyama_graph::{Draft, Effect, User};

use super::{Failed, WriteResult};

/// The statement that creates the first user.
pub struct FirstUser(pub Arc<User>);

impl FirstUser {
    /// Creates the user in a draft, unless there is any user.
    pub fn create(&self, draft: &mut Draft) -> Result<WriteResult, Failed> {
        if draft.accounts().users().next().is_some() {
            return Ok(WriteResult::default());
        }
        let effect = Effect::SetUser { name: NAME.into(), user: Some(Arc::clone(&self.0)) };
        draft.apply(&effect).map_err(|error| Failed {
            error: samyama_exec::ExecError::internal(error.to_string()),
            dirty: false,
        })?;
        Ok(WriteResult { effects: vec![effect], ..WriteResult::default() })
    }
}

/// The names that Neo4j gives its first user and that user's role.
pub const NAME: &str = "neo4j";
