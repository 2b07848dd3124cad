//! Authentication and authorization.
//!
//! Users, roles and privileges are stored in the replicated `system` database (`samyama_replica::catalog`).
//! This module reads them and keeps no separate copy.
//!
//! # From a connection to a statement
//!
//! 1. LOGON and HTTP requests carry a password or a token. [`Security::log_in`] (`login.rs`) verifies a
//!    password against the stored hash, and `oidc` verifies a token. `passwords.rs` hashes on dedicated
//!    threads, and `attempts.rs` and `connection_throttle.rs` rate-limit guessing. The result is a
//!    [`Principal`](crate::security::principal::Principal).
//! 2. Before each statement, the session gets a `SecurityContext` from its [`Identity`] (`identity.rs`). It
//!    is recomputed when a user, role or privilege changes, so changes apply from the next statement, even on
//!    open connections.
//! 3. `crate::admit` checks the plan's required privileges. `samyama_replica::engine` hides data that the
//!    user may not read and rejects unauthorized writes.
//! 4. The engine revalidates step 2 when the statement starts and at commit. No decision outlives this node's
//!    lease on `system` (`lease.rs`).
//!
//! A forwarding member sends its client's authenticated identity, and the leader repeats steps 2 to 4 for
//! that user. The leader trusts the member because peers authenticate each other.
//!
//! `audit.rs` writes the audit log.

mod attempts;
mod audit;
mod audit_file;
mod connection_throttle;
mod identity;
mod lease;
mod login;
mod oidc;
mod passwords;
pub mod principal;
pub mod redaction;

pub use self::audit::{Actor, Audit, AuditedChange, Event};
pub use self::connection_throttle::ConnectionThrottle;
pub use self::identity::{Identity, may_access};
pub use self::lease::SecurityLease;
pub use self::login::{CATCH_UP_TIMEOUT, FORWARDED, LoginOrigin, Security};
pub use self::passwords::{HashingFailed, Passwords};
