//! Decides who a client is, and what a statement may do on behalf of its user.
//!
//! Users, roles and privileges are nodes of the database `system` (`samyama_replica::catalog`), so every
//! member has the same ones. This module reads them, and never keeps a list of its own.
//!
//! # From a connection to a statement
//!
//! 1. LOGON and HTTP requests bring a name and a password. [`Security::log_on`] (`logon.rs`) checks them against
//!    the stored hash. `passwords.rs` computes the hashes on a thread of its own, and `attempts.rs` and
//!    `connection_throttle.rs` slow those who guess. Or they bring a token, which `oidc` checks. The result is a
//!    [`Principal`](crate::security::principal::Principal).
//! 2. Before each statement, the session asks its [`Identity`] (`identity.rs`) on whose behalf the statement runs.
//!    The answer is a `SecurityContext`. It is worked out again when a user, role or privilege has
//!    changed, so a change holds from the next statement on, also for open connections.
//! 3. `crate::admit` checks what the plan requires. `samyama_replica::engine` hides from the statement what its
//!    user may not see, and refuses the changes that the user may not make.
//! 4. The engine checks the decision of step 2 again when the statement starts and when its transaction commits. No decision
//!    holds longer than the lease of this node on its copy of `system` (`authority.rs`).
//!
//! A member that forwards a statement sends what its client has proved.
//! The leader does steps 2 to 4 again for that user. It believes the member, because members prove who they
//! are to each other.
//!
//! `audit.rs` writes down who did what.

mod attempts;
mod audit;
mod audit_file;
mod authority;
mod connection_throttle;
mod identity;
mod logon;
mod oidc;
mod passwords;
pub mod principal;
pub mod redaction;

pub use self::audit::{Actor, Audit, AuditedChange, Event};
pub use self::authority::Authority;
pub use self::connection_throttle::ConnectionThrottle;
pub use self::identity::{Identity, may_access};
pub use self::logon::{CATCH_UP_TIMEOUT, FORWARDED, LogonOrigin, Security};
pub use self::passwords::{HashingFailed, Passwords};
