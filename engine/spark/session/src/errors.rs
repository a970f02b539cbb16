//! Conditions for what the engine, or a client, has got wrong.

use firesteel_spark_tree::Condition;

pub const ANALYSIS: &str = "org.apache.spark.sql.AnalysisException";

pub const PYTHON: &str = "org.apache.spark.api.python.PythonException";

pub const SPARK: &str = "org.apache.spark.SparkException";

/// Whatever else went wrong, with its own words.
pub fn internal(message: impl Into<String>) -> Condition {
    let message = message.into();
    Condition::new("INTERNAL_ERROR", "XX000", message.clone()).with("message", message)
}

/// A fault of a row as Spark names it; others are the engine's own, with its sentence.
pub fn of_engine(error: &datafusion::error::DataFusionError) -> Condition {
    if error.message().contains(firesteel_sources::error::REFUSED) {
        return Condition::new("FAILED_JDBC.UNCLASSIFIED", "58000", error.find_root().message())
            .raised_as(SPARK);
    }
    let is_of_file = error.message().contains(firesteel_sources::files::error::PERMANENT);
    let text = if is_of_file { error.find_root() } else { error }.message().into_owned();
    if let Some(traceback) = firesteel_spark_python::raised_in(&text) {
        return Condition::new("PYTHON_EXCEPTION", "38000", traceback).raised_as(PYTHON);
    }
    Condition::found_in(&text).unwrap_or_else(|| match error {
        datafusion::error::DataFusionError::Configuration(_) => {
            Condition::new("INVALID_CONF_VALUE", "22022", text)
                .raised_as("java.lang.IllegalArgumentException")
        }
        _ if text.contains("stands for a value has more than one row") => {
            Condition::new("SCALAR_SUBQUERY_TOO_MANY_ROWS", "21000", text)
        }
        _ if text.contains("Object at location") && text.contains("not found") && !text.contains("NoSuchBucket") => {
            let message = format!(
                "a file was removed or overwritten after the DataFrame was made; read the files again, or REFRESH TABLE. {text}"
            );
            Condition::new("FAILED_READ_FILE.FILE_NOT_EXIST", "KD001", message).raised_as(SPARK)
        }
        _ if is_of_file || text.contains(firesteel_sources::columnar::UNREADABLE) => {
            Condition::new("FAILED_READ_FILE.NO_HINT", "KD001", text)
                .raised_as("org.apache.spark.SparkException")
        }
        _ if text.contains("Arithmetic overflow") => Condition::new("ARITHMETIC_OVERFLOW", "22003", text),
        _ => Condition::new("QUERY_FAILED", "58000", text).raised_as("org.apache.spark.SparkException"),
    })
}

/// Whether another run may fare better, by the class of its SQLSTATE: not after a wrong statement, value, login or right.
pub fn is_retryable(error: &Condition) -> bool {
    !["0A", "22", "23", "28", "42"].iter().any(|class| error.state.starts_with(class))
}

/// Levels of a query, relations and expressions together. A thread's stack holds them; see [`crate::work`].
pub const DEPTH_MAX: usize = 4_000;

pub fn invalid_plan(message: impl Into<String>) -> Condition {
    let message = message.into();
    Condition::new(
        "CONNECT_INVALID_PLAN.CANNOT_PARSE",
        "56K00",
        format!("the plan cannot be read: {message}"),
    )
    .with("errorMsg", message)
}

pub fn too_deep() -> Condition {
    invalid_plan(format!(
        "the query is nested more than {DEPTH_MAX} levels deep; call localCheckpoint() on what it has so far, or write that to a table, and go on from there"
    ))
}

pub fn invalid_handle(kind: &str, handle: &str, message: &str) -> Condition {
    let state = if kind.starts_with("SESSION") { "08003" } else { "HY000" };
    Condition::new(format!("INVALID_HANDLE.{kind}"), state, format!("{handle}: {message}"))
        .with("handle", handle)
}

/// An `AnalysisException`: the query cannot start as it is written.
pub fn invalid_stream(name: &str, message: impl Into<String>) -> Condition {
    Condition::new(name, "42KDE", message)
}

pub fn sink_is_gone(sink: &str) -> Condition {
    let message = format!(
        "{sink} was deleted, moved or emptied while the query ran; bring it back or use its new name, and start the query again"
    );
    invalid_stream("STREAMING_SINK_GONE", message)
}
