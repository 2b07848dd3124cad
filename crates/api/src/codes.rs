//! Neo4j status codes. Drivers retry after a `TransientError`, so it is only allowed if nothing was or will be committed.

pub const CDC_INVALID_IDENTIFIER: &str = "Neo.ClientError.ChangeDataCapture.InvalidIdentifier";
/// Sent only between members: the log rejected a forwarding key.
pub const KEY_OUTDATED: &str = "Neo.ClientError.Cluster.KeyOutdated";
pub const NOT_A_LEADER: &str = "Neo.ClientError.Cluster.NotALeader";
pub const DATABASE_NOT_FOUND: &str = "Neo.ClientError.Database.DatabaseNotFound";
pub const TRANSACTION_OUT_OF_MEMORY_ERROR: &str = "Neo.ClientError.General.TransactionOutOfMemoryError";
pub const WRITE_ON_READ_ONLY_ACCESS_DATABASE: &str = "Neo.ClientError.General.WriteOnReadOnlyAccessDatabase";
pub const PROCEDURE_CALL_FAILED: &str = "Neo.ClientError.Procedure.ProcedureCallFailed";
pub const PROCEDURE_NOT_FOUND: &str = "Neo.ClientError.Procedure.ProcedureNotFound";
pub const INVALID_REQUEST: &str = "Neo.ClientError.Request.Invalid";
pub const INVALID_FORMAT: &str = "Neo.ClientError.Request.InvalidFormat";
pub const CONSTRAINT_ALREADY_EXISTS: &str = "Neo.ClientError.Schema.ConstraintAlreadyExists";
pub const CONSTRAINT_VALIDATION_FAILED: &str = "Neo.ClientError.Schema.ConstraintValidationFailed";
pub const CONSTRAINT_WITH_NAME_ALREADY_EXISTS: &str =
    "Neo.ClientError.Schema.ConstraintWithNameAlreadyExists";
pub const EQUIVALENT_SCHEMA_RULE_ALREADY_EXISTS: &str =
    "Neo.ClientError.Schema.EquivalentSchemaRuleAlreadyExists";
pub const INDEX_ALREADY_EXISTS: &str = "Neo.ClientError.Schema.IndexAlreadyExists";
pub const INDEX_WITH_NAME_ALREADY_EXISTS: &str = "Neo.ClientError.Schema.IndexWithNameAlreadyExists";
pub const AUTH_PROVIDER_FAILED: &str = "Neo.ClientError.Security.AuthProviderFailed";
pub const AUTHENTICATION_RATE_LIMIT: &str = "Neo.ClientError.Security.AuthenticationRateLimit";
pub const CREDENTIALS_EXPIRED: &str = "Neo.ClientError.Security.CredentialsExpired";
pub const FORBIDDEN: &str = "Neo.ClientError.Security.Forbidden";
pub const TOKEN_EXPIRED: &str = "Neo.ClientError.Security.TokenExpired";
pub const UNAUTHORIZED: &str = "Neo.ClientError.Security.Unauthorized";
pub const ACCESS_MODE: &str = "Neo.ClientError.Statement.AccessMode";
pub const ARGUMENT_ERROR: &str = "Neo.ClientError.Statement.ArgumentError";
pub const ARITHMETIC_ERROR: &str = "Neo.ClientError.Statement.ArithmeticError";
pub const ENTITY_NOT_FOUND: &str = "Neo.ClientError.Statement.EntityNotFound";
pub const EXTERNAL_RESOURCE_FAILED: &str = "Neo.ClientError.Statement.ExternalResourceFailed";
pub const PARAMETER_MISSING: &str = "Neo.ClientError.Statement.ParameterMissing";
pub const SEMANTIC_ERROR: &str = "Neo.ClientError.Statement.SemanticError";
pub const SYNTAX_ERROR: &str = "Neo.ClientError.Statement.SyntaxError";
pub const TYPE_ERROR: &str = "Neo.ClientError.Statement.TypeError";
pub const UNSUPPORTED_OPERATION_ERROR: &str = "Neo.ClientError.Statement.UnsupportedOperationError";
pub const HISTORY_NOT_RETAINED: &str = "Neo.ClientError.Transaction.HistoryNotRetained";
pub const INVALID_BOOKMARK: &str = "Neo.ClientError.Transaction.InvalidBookmark";
pub const LOCK_CLIENT_STOPPED: &str = "Neo.ClientError.Transaction.LockClientStopped";
pub const TERMINATED: &str = "Neo.ClientError.Transaction.Terminated";
pub const TRANSACTION_ACCESSED_CONCURRENTLY: &str =
    "Neo.ClientError.Transaction.TransactionAccessedConcurrently";
pub const TRANSACTION_NOT_FOUND: &str = "Neo.ClientError.Transaction.TransactionNotFound";
pub const TIMED_OUT: &str = "Neo.ClientError.Transaction.TransactionTimedOut";
pub const TIMED_OUT_BY_CLIENT: &str = "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration";
pub const CDC_DISABLED: &str = "Neo.DatabaseError.ChangeDataCapture.Disabled";
pub const CDC_SCAN_FAILURE: &str = "Neo.DatabaseError.ChangeDataCapture.ScanFailure";
pub const UNABLE_TO_START_DATABASE: &str = "Neo.DatabaseError.Database.UnableToStartDatabase";
pub const UNKNOWN_ERROR: &str = "Neo.DatabaseError.General.UnknownError";
pub const CONSTRAINT_CREATION_FAILED: &str = "Neo.DatabaseError.Schema.ConstraintCreationFailed";
pub const CONSTRAINT_DROP_FAILED: &str = "Neo.DatabaseError.Schema.ConstraintDropFailed";
pub const INDEX_DROP_FAILED: &str = "Neo.DatabaseError.Schema.IndexDropFailed";
pub const TOKEN_LIMIT_REACHED: &str = "Neo.DatabaseError.Schema.TokenLimitReached";
pub const EXECUTION_FAILED: &str = "Neo.DatabaseError.Statement.ExecutionFailed";
/// The outcome is unknown, or the transaction committed and its result was lost.
pub const COMMIT_FAILED: &str = "Neo.DatabaseError.Transaction.TransactionCommitFailed";
pub const TRANSACTION_START_FAILED: &str = "Neo.DatabaseError.Transaction.TransactionStartFailed";
/// The database exists, but is not serving.
pub const DATABASE_UNAVAILABLE: &str = "Neo.TransientError.Database.DatabaseUnavailable";
/// No leader is available. With the status `LIMIT_REACHED`, its disk is full, and a forwarding member does not retry.
pub const UNAVAILABLE: &str = "Neo.TransientError.General.DatabaseUnavailable";
pub const MEMORY_POOL_OUT_OF_MEMORY_ERROR: &str = "Neo.TransientError.General.MemoryPoolOutOfMemoryError";
pub const OUT_OF_MEMORY_ERROR: &str = "Neo.TransientError.General.OutOfMemoryError";
pub const NO_THREADS_AVAILABLE: &str = "Neo.TransientError.Request.NoThreadsAvailable";
pub const BOOKMARK_TIMEOUT: &str = "Neo.TransientError.Transaction.BookmarkTimeout";
pub const DEADLOCK_DETECTED: &str = "Neo.TransientError.Transaction.DeadlockDetected";
/// Leadership changed since the transaction began.
pub const LEASE_EXPIRED: &str = "Neo.TransientError.Transaction.LeaseExpired";
pub const LOCK_ACQUISITION_TIMEOUT: &str = "Neo.TransientError.Transaction.LockAcquisitionTimeout";
pub const MAXIMUM_TRANSACTION_LIMIT_REACHED: &str =
    "Neo.TransientError.Transaction.MaximumTransactionLimitReached";
/// A conflict. Between members it also means that nothing with a forwarding key has taken effect or ever will.
pub const OUTDATED: &str = "Neo.TransientError.Transaction.Outdated";
pub const REPLICATION_TIMEOUT: &str = "Neo.TransientError.Transaction.ReplicationTimeout";
