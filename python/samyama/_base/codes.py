"""The status codes that Python code raises or checks. ``tools/reference/error_codes.py`` documents the errors."""

# Prefixes
CLIENT_ERRORS = "Neo.ClientError."
PROCEDURE_ERRORS = "Neo.ClientError.Procedure."
SCHEMA_ERRORS = "Neo.DatabaseError.Schema."
STATEMENT_ERRORS = "Neo.ClientError.Statement."
TRANSIENT_ERRORS = "Neo.TransientError."

# Errors
ACCESS_MODE = "Neo.ClientError.Statement.AccessMode"
ARGUMENT_ERROR = "Neo.ClientError.Statement.ArgumentError"
AUTHENTICATION_RATE_LIMIT = "Neo.ClientError.Security.AuthenticationRateLimit"
CDC_INVALID_IDENTIFIER = "Neo.ClientError.ChangeDataCapture.InvalidIdentifier"
CDC_SCAN_FAILURE = "Neo.DatabaseError.ChangeDataCapture.ScanFailure"
COMMIT_FAILED = "Neo.DatabaseError.Transaction.TransactionCommitFailed"
COMMUNICATION_ERROR = "Neo.TransientError.Network.CommunicationError"
CONSTRAINT_VALIDATION_FAILED = "Neo.ClientError.Schema.ConstraintValidationFailed"
CREDENTIALS_EXPIRED = "Neo.ClientError.Security.CredentialsExpired"
DATABASE_NOT_FOUND = "Neo.ClientError.Database.DatabaseNotFound"
DATABASE_UNAVAILABLE = "Neo.TransientError.Database.DatabaseUnavailable"
EXISTING_ALIAS_FOUND = "Neo.ClientError.Database.ExistingAliasFound"
EXISTING_DATABASE_FOUND = "Neo.ClientError.Database.ExistingDatabaseFound"
FORBIDDEN = "Neo.ClientError.Security.Forbidden"
HISTORY_NOT_RETAINED = "Neo.ClientError.Transaction.HistoryNotRetained"
INVALID_REQUEST = "Neo.ClientError.Request.Invalid"
INVALID_BOOKMARK = "Neo.ClientError.Transaction.InvalidBookmark"
NOT_A_LEADER = "Neo.ClientError.Cluster.NotALeader"
NO_THREADS_AVAILABLE = "Neo.TransientError.Request.NoThreadsAvailable"
PARAMETER_MISSING = "Neo.ClientError.Statement.ParameterMissing"
PROCEDURE_NOT_FOUND = "Neo.ClientError.Procedure.ProcedureNotFound"
SYNTAX_ERROR = "Neo.ClientError.Statement.SyntaxError"
TRANSACTION_OUT_OF_MEMORY_ERROR = "Neo.ClientError.General.TransactionOutOfMemoryError"
TRANSACTION_TIMED_OUT = "Neo.ClientError.Transaction.TransactionTimedOut"
TYPE_ERROR = "Neo.ClientError.Statement.TypeError"
UNAUTHORIZED = "Neo.ClientError.Security.Unauthorized"
UNAVAILABLE = "Neo.TransientError.General.DatabaseUnavailable"
UNKNOWN_ERROR = "Neo.DatabaseError.General.UnknownError"
UNSUPPORTED_ADMINISTRATION_COMMAND = "Neo.ClientError.Statement.UnsupportedAdministrationCommand"
UNSUPPORTED_OPERATION_ERROR = "Neo.ClientError.Statement.UnsupportedOperationError"

# Notifications
CARTESIAN_PRODUCT = "Neo.ClientNotification.Statement.CartesianProduct"
FEATURE_DEPRECATION_WARNING = "Neo.ClientNotification.Statement.FeatureDeprecationWarning"
HINTED_INDEX_NOT_FOUND = "Neo.ClientNotification.Schema.HintedIndexNotFound"
JOIN_HINT_UNFULFILLABLE_WARNING = "Neo.ClientNotification.Statement.JoinHintUnfulfillableWarning"
NO_APPLICABLE_INDEX = "Neo.ClientNotification.Statement.NoApplicableIndex"
UNBOUNDED_VARIABLE_LENGTH_PATTERN = (
    "Neo.ClientNotification.Statement.UnboundedVariableLengthPattern"
)
UNKNOWN_LABEL_WARNING = "Neo.ClientNotification.Statement.UnknownLabelWarning"
UNKNOWN_PROPERTY_KEY_WARNING = "Neo.ClientNotification.Statement.UnknownPropertyKeyWarning"
UNKNOWN_RELATIONSHIP_TYPE_WARNING = (
    "Neo.ClientNotification.Statement.UnknownRelationshipTypeWarning"
)

# GQL statuses
GQL_INVALID_SYNTAX = "42001"
GQL_MULTIPLE_GRAPHS = "42NA5"
