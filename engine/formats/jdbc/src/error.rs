//! Errors name the cause and a way out. Their SQLSTATEs are those of the standard, whatever the server calls them.

use datafusion::error::DataFusionError;
use firesteel_sources::SourceError;
use firesteel_sources::error::REFUSED;
use firesteel_types::Condition;
use std::fmt::Display;

pub type Result<T, E = SourceError> = std::result::Result<T, E>;

pub const UNREACHABLE: &str = "08001";
pub const CONNECTION_LOST: &str = "08006";
pub const OUTCOME_UNKNOWN: &str = "08007";
pub const UNSUPPORTED: &str = "0A000";
pub const CARDINALITY: &str = "21000";
pub const BAD_VALUE: &str = "22000";
pub const INVALID_OPTION: &str = "22023";
pub const CONSTRAINT: &str = "23000";
pub const DUPLICATE_KEY: &str = "23505";
pub const LOGIN: &str = "28000";
/// Rows that a statement has read were changed before it could change them.
pub const CONFLICT: &str = "40001";
pub const DEADLOCK: &str = "40P01";
pub const SYNTAX: &str = "42000";
pub const NO_RIGHT: &str = "42501";
pub const NO_COLUMN: &str = "42703";
pub const NO_TABLE: &str = "42P01";
pub const TABLE_EXISTS: &str = "42P07";
pub const TOO_MANY_CONNECTIONS: &str = "53300";
pub const OTHER: &str = "58000";

const FAILED_CONNECTION: &str = "FAILED_JDBC.CONNECTION";

pub fn is_unreachable(error: &Condition) -> bool {
    error.name == FAILED_CONNECTION && error.state != LOGIN
}

pub fn invalid(message: impl Into<String>) -> SourceError {
    SourceError::new(INVALID_OPTION, message)
}

pub fn unsupported(what: impl Display, instead: &str) -> SourceError {
    SourceError::new(UNSUPPORTED, format!("{what} is not supported; {instead}"))
}

pub(crate) fn writing_query() -> SourceError {
    unsupported(
        "a query that writes, which a retry would repeat,",
        "nothing was changed. Run it through java.sql.DriverManager, or accept repeats with readOnly=false",
    )
}

pub fn other(error: impl Display) -> SourceError {
    SourceError::new(OTHER, error.to_string())
}

pub fn no_column(column: &str, place: impl Display, known: &[&str]) -> SourceError {
    let near = firesteel_common::nearest(column, known.iter().copied());
    let hint =
        near.map_or_else(|| format!("it has {}", known.join(", ")), |near| format!("did you mean {near}?"));
    SourceError::new(NO_COLUMN, format!("{place} has no column {column}; {hint}"))
}

/// What a server has answered, with the way out that its SQLSTATE has.
pub(crate) fn of_server(server: &str, sqlstate: &'static str, message: &str) -> SourceError {
    let hint = match sqlstate {
        UNREACHABLE => {
            "; check the host and the port in the URL, and that the driver and all workers can reach them"
        }
        LOGIN => "; check the options user and password, the named connection, or ~/.pgpass",
        NO_RIGHT => "; ask the database's administrator for this right",
        TOO_MANY_CONNECTIONS => "; the option numPartitions limits them",
        _ => "",
    };
    let is_retryable = matches!(sqlstate, UNREACHABLE | CONNECTION_LOST | DEADLOCK | TOO_MANY_CONNECTIONS);
    let message = format!("{server}: {}{hint}", firesteel_common::redacted(message.trim_end_matches('.')));
    SourceError { message, sqlstate, is_retryable }
}

/// For a task. Between executors an error loses its type and keeps its context, so that says when a retry is useless.
pub(crate) fn in_task(error: SourceError) -> DataFusionError {
    if error.is_retryable { error.into() } else { DataFusionError::from(error).context(REFUSED) }
}

/// Under the names that Spark's scripts catch.
pub fn condition(error: SourceError) -> Condition {
    let name = match error.sqlstate {
        UNREACHABLE | CONNECTION_LOST | LOGIN | TOO_MANY_CONNECTIONS => FAILED_CONNECTION,
        UNSUPPORTED => "UNSUPPORTED_FEATURE",
        firesteel_sources::shadow::REFUSED_STATE => "SHADOW_REFUSED",
        CARDINALITY => "MERGE_CARDINALITY_VIOLATION",
        INVALID_OPTION => "INVALID_OPTIONS",
        NO_COLUMN => "COLUMN_NOT_DEFINED_IN_TABLE",
        NO_TABLE => "TABLE_OR_VIEW_NOT_FOUND",
        TABLE_EXISTS => "TABLE_OR_VIEW_ALREADY_EXISTS",
        _ => "FAILED_JDBC.UNCLASSIFIED",
    };
    let condition = Condition::new(name, error.sqlstate, error.message);
    match error.sqlstate {
        INVALID_OPTION => condition.raised_as("java.lang.IllegalArgumentException"),
        _ => condition,
    }
}
