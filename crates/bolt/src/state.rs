//! The session state machine: how each request is handled in each state, and the resulting transitions.
//!
//! This is more lenient than the Bolt specification in two ways: ROLLBACK is accepted while results are open
//! (and drops them), and RESET before authentication succeeds, but does not authenticate the client. COMMIT
//! while results are open is rejected, as specified: a statement starts with its first PULL, so such a commit
//! would acknowledge a statement that never ran.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionState {
    /// The handshake is done. The server waits for HELLO.
    Negotiation,
    /// The server waits for LOGON.
    Authentication,
    Ready,
    /// The result of an auto-commit statement is open.
    Streaming,
    TxReady,
    /// An explicit transaction has open results.
    TxStreaming,
    /// A request failed. Later requests are ignored until RESET.
    Failed,
}

impl ConnectionState {
    pub fn in_transaction(self) -> bool {
        matches!(self, ConnectionState::TxReady | ConnectionState::TxStreaming)
    }

    pub fn is_authenticated(self) -> bool {
        !matches!(self, ConnectionState::Negotiation | ConnectionState::Authentication)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    Hello,
    Logon,
    Logoff,
    Telemetry,
    Goodbye,
    Reset,
    Run,
    Pull,
    Discard,
    Begin,
    Commit,
    Rollback,
    Route,
}

impl RequestKind {
    pub fn name(self) -> &'static str {
        match self {
            RequestKind::Hello => "HELLO",
            RequestKind::Logon => "LOGON",
            RequestKind::Logoff => "LOGOFF",
            RequestKind::Telemetry => "TELEMETRY",
            RequestKind::Goodbye => "GOODBYE",
            RequestKind::Reset => "RESET",
            RequestKind::Run => "RUN",
            RequestKind::Pull => "PULL",
            RequestKind::Discard => "DISCARD",
            RequestKind::Begin => "BEGIN",
            RequestKind::Commit => "COMMIT",
            RequestKind::Rollback => "ROLLBACK",
            RequestKind::Route => "ROUTE",
        }
    }

    /// Returns true if a queued RESET cancels this request. Applies only to statements and transactions.
    pub fn is_interrupted_by_reset(self) -> bool {
        matches!(
            self,
            RequestKind::Run
                | RequestKind::Pull
                | RequestKind::Discard
                | RequestKind::Begin
                | RequestKind::Commit
                | RequestKind::Rollback
        )
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disposition {
    Execute,
    Ignore,
    /// Send FAILURE and close.
    Reject,
}

pub fn disposition(state: ConnectionState, kind: RequestKind) -> Disposition {
    use ConnectionState::*;
    use RequestKind::*;
    match (state, kind) {
        (_, Goodbye) => Disposition::Execute,
        (Negotiation, Hello) | (Authentication, Logon | Reset) => Disposition::Execute,
        (Ready | Streaming | TxReady | TxStreaming | Failed, Reset) => Disposition::Execute,
        (Ready, Run | Begin | Route | Telemetry | Logoff) => Disposition::Execute,
        (Streaming, Pull | Discard) => Disposition::Execute,
        (TxReady, Run | Commit | Rollback) => Disposition::Execute,
        (TxStreaming, Run | Pull | Discard | Rollback) => Disposition::Execute,
        (Failed, Hello) => Disposition::Reject,
        (Failed, _) => Disposition::Ignore,
        _ => Disposition::Reject,
    }
}

/// Returns the state after a successful request. `open_results` is the number of open results after the
/// request, including its own.
pub fn after_success(
    state: ConnectionState,
    kind: RequestKind,
    authenticates_in_hello: bool,
    open_results: usize,
) -> ConnectionState {
    match kind {
        RequestKind::Hello if authenticates_in_hello => ConnectionState::Ready,
        RequestKind::Hello | RequestKind::Logoff => ConnectionState::Authentication,
        RequestKind::Reset if state == ConnectionState::Authentication => ConnectionState::Authentication,
        RequestKind::Logon | RequestKind::Reset | RequestKind::Commit | RequestKind::Rollback => {
            ConnectionState::Ready
        }
        RequestKind::Begin => ConnectionState::TxReady,
        RequestKind::Run | RequestKind::Pull | RequestKind::Discard => {
            match (state.in_transaction(), open_results > 0) {
                (false, true) => ConnectionState::Streaming,
                (false, false) => ConnectionState::Ready,
                (true, true) => ConnectionState::TxStreaming,
                (true, false) => ConnectionState::TxReady,
            }
        }
        RequestKind::Telemetry | RequestKind::Goodbye | RequestKind::Route => state,
    }
}
