//! Conditions on the wire: PySpark picks its exception by the names of Java's classes.

use crate::protocol::fetch_error_details_response::{Error, SparkThrowable};
use firesteel_spark_session::errors::{ANALYSIS, PYTHON, SPARK};
use firesteel_spark_session::settings::WORKING_DIRECTORY;
use firesteel_spark_tree::Condition;
use prost::Message;
use std::collections::BTreeMap;
use tonic::{Code, Status};

/// A status travels in headers of 8 KiB at most, with its text twice; the rest is fetched. This counts bytes after percent-encoding.
const MESSAGE_MAX: usize = 2_048;
const PARAMETERS_MAX: usize = 1_024;

#[derive(Clone, PartialEq, Message)]
struct RpcStatus {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
    #[prost(message, repeated, tag = "3")]
    details: Vec<AnyMessage>,
}

#[derive(Clone, PartialEq, Message)]
struct AnyMessage {
    #[prost(string, tag = "1")]
    type_url: String,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct ErrorInfo {
    #[prost(string, tag = "1")]
    reason: String,
    #[prost(string, tag = "2")]
    domain: String,
    #[prost(btree_map = "string, string", tag = "3")]
    metadata: BTreeMap<String, String>,
}

/// The status of a failed call. `id` is what the client fetches the whole condition by.
pub fn status(condition: &Condition, id: &str) -> Status {
    let classes = classes(condition);
    let message = shortened(&text(condition));
    let mut metadata = BTreeMap::from([
        ("classes".to_owned(), json(classes.as_slice().into())),
        ("errorClass".to_owned(), condition.name.clone()),
        ("sqlState".to_owned(), condition.state.to_owned()),
        ("errorId".to_owned(), id.to_owned()),
    ]);
    let parameters = json(serde_json::json!(condition.parameters));
    if parameters.len() <= PARAMETERS_MAX {
        metadata.insert("messageParameters".to_owned(), parameters);
    }
    let info = ErrorInfo {
        reason: classes.first().copied().unwrap_or_default().to_owned(),
        domain: "org.apache.spark".to_owned(),
        metadata,
    };
    let details = AnyMessage {
        type_url: "type.googleapis.com/google.rpc.ErrorInfo".to_owned(),
        value: info.encode_to_vec(),
    };
    let rich = RpcStatus { code: Code::Internal.into(), message: message.clone(), details: vec![details] };
    Status::with_details(Code::Internal, message, rich.encode_to_vec().into())
}

/// What [`status`] has put beside the message; empty for any other status.
pub fn metadata(status: &Status) -> BTreeMap<String, String> {
    let details = RpcStatus::decode(status.details()).unwrap_or_default().details;
    let info = details.first().and_then(|detail| ErrorInfo::decode(detail.value.as_slice()).ok());
    info.unwrap_or_default().metadata
}

/// Without a working directory, a notebook's relative paths lead into the driver's own directory, which nobody has meant.
pub fn hint_at_working_directory(condition: &mut Condition) {
    let Ok(own) = std::env::current_dir() else { return };
    if condition.class != Some(PYTHON)
        && own.parent().is_some()
        && condition.message.contains(&format!("{}/", own.display()))
    {
        let cause = condition.message.split("\nhint: ").next().unwrap_or_default();
        condition.message = format!(
            "{cause}\nhint: a relative path is resolved on the worker; use an absolute path or an object store, or set {WORKING_DIRECTORY}"
        );
    }
}

/// A traceback stands as it is: the client puts its own words before it.
fn text(condition: &Condition) -> String {
    if condition.class == Some(PYTHON) { condition.message.clone() } else { condition.to_string() }
}

fn json(value: serde_json::Value) -> String {
    value.to_string()
}

fn shortened(message: &str) -> String {
    let mut bytes = 0;
    let is_beyond = |(_, letter): &(usize, char)| {
        bytes += if letter.is_ascii_alphanumeric() { 1 } else { 3 * letter.len_utf8() };
        bytes > MESSAGE_MAX
    };
    message
        .char_indices()
        .find(is_beyond)
        .map_or_else(|| message.to_owned(), |(end, _)| format!("{}…", &message[..end]))
}

/// The whole condition, for who asks for it.
pub fn details(condition: &Condition) -> Error {
    Error {
        error_type_hierarchy: classes(condition).into_iter().map(str::to_owned).collect(),
        message: text(condition),
        cause_idx: None,
        spark_throwable: Some(SparkThrowable {
            error_class: Some(condition.name.clone()),
            message_parameters: condition.parameters.clone(),
            query_contexts: Vec::new(),
            sql_state: Some(condition.state.to_owned()),
        }),
    }
}

/// Spark's JVM client makes the text of these exceptions from its own templates, and fails on a condition or parameter that it lacks.
pub fn details_for_jvm(condition: &Condition) -> Error {
    const TEMPLATED: [&str; 10] = [
        ANALYSIS,
        RUNTIME,
        UPGRADE,
        ARITHMETIC,
        DATE_TIME,
        NUMBER_FORMAT,
        INDEX,
        ILLEGAL,
        UNSUPPORTED,
        PARSE,
    ];
    /// Its template is `<message>`.
    const ANY_MESSAGE: &str = "_LEGACY_ERROR_TEMP_3100";

    let mut error = details(condition);
    if !fills_template(condition)
        && classes(condition).iter().any(|class| TEMPLATED.contains(class))
        && let Some(throwable) = &mut error.spark_throwable
    {
        throwable.error_class = Some(ANY_MESSAGE.to_owned());
        throwable.message_parameters = BTreeMap::from([("message".to_owned(), error.message.clone())]);
    }
    error
}

fn fills_template(condition: &Condition) -> bool {
    include_str!("../protocol/condition_parameters.txt").lines().any(|line| {
        let mut words = line.split(' ');
        words.next() == Some(&condition.name) && words.all(|name| condition.parameters.contains_key(name))
    })
}

const PARSE: &str = "org.apache.spark.sql.catalyst.parser.ParseException";
const INVALID_PLAN: &str = "org.apache.spark.sql.connect.common.InvalidPlanInput";
const RUNTIME: &str = "org.apache.spark.SparkRuntimeException";
const UPGRADE: &str = "org.apache.spark.SparkUpgradeException";
const ARITHMETIC: &str = "java.lang.ArithmeticException";
const DATE_TIME: &str = "java.time.DateTimeException";
const NUMBER_FORMAT: &str = "java.lang.NumberFormatException";
const INDEX: &str = "java.lang.ArrayIndexOutOfBoundsException";
const ILLEGAL: &str = "java.lang.IllegalArgumentException";
const UNSUPPORTED: &str = "java.lang.UnsupportedOperationException";

/// From the special to the general: a client takes the first that it knows.
fn classes(condition: &Condition) -> Vec<&'static str> {
    match condition.class.unwrap_or_else(|| class(condition)) {
        PARSE => vec![PARSE, ANALYSIS, "java.lang.Exception"],
        class => {
            // Spark's own kinds of Java's exceptions have Java's names behind `Spark`.
            let own = class.strip_prefix("org.apache.spark.Spark");
            let of_java = [ARITHMETIC, DATE_TIME, ILLEGAL, UNSUPPORTED, NUMBER_FORMAT, INDEX]
                .into_iter()
                .find(|java| java.rsplit('.').next() == own);
            [class].into_iter().chain(of_java).chain(["java.lang.Exception"]).collect()
        }
    }
}

fn class(condition: &Condition) -> &'static str {
    let name = condition.name.split('.').next().unwrap_or_default();
    match name {
        "PARSE_SYNTAX_ERROR" | "PARSE_EMPTY_STATEMENT" | "INVALID_SQL_SYNTAX" | "UNSUPPORTED_DATATYPE" => {
            PARSE
        }
        "CONNECT_INVALID_PLAN" => INVALID_PLAN,
        "CAST_INVALID_INPUT" => cast_class(condition.parameters.get("targetType").map_or("", String::as_str)),
        "DIVIDE_BY_ZERO"
        | "REMAINDER_BY_ZERO"
        | "ARITHMETIC_OVERFLOW"
        | "BINARY_ARITHMETIC_OVERFLOW"
        | "CAST_OVERFLOW"
        | "DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION"
        | "INTERVAL_ARITHMETIC_OVERFLOW"
        | "INTERVAL_DIVIDED_BY_ZERO"
        | "NUMERIC_VALUE_OUT_OF_RANGE" => ARITHMETIC,
        "INVALID_ARRAY_INDEX" | "INVALID_ARRAY_INDEX_IN_ELEMENT_AT" => INDEX,
        "CANNOT_PARSE_TIMESTAMP" | "CANNOT_PARSE_TIME" | "DATETIME_FIELD_OUT_OF_BOUNDS" => DATE_TIME,
        "INCONSISTENT_BEHAVIOR_CROSS_VERSION" => UPGRADE,
        "SQL_CONF_NOT_FOUND" => "org.apache.spark.SparkNoSuchElementException",
        "CANNOT_MODIFY_CONFIG" | "CANNOT_MODIFY_STATIC_CONFIG" => ANALYSIS,
        "INVALID_CONF_VALUE" | "INVALID_ARTIFACT_PATH" => ILLEGAL,
        "UNSUPPORTED_FEATURE" => UNSUPPORTED,
        "CONVERSION_INVALID_INPUT"
        | "DUPLICATED_MAP_KEY"
        | "INVALID_PARAMETER_VALUE"
        | "MALFORMED_RECORD_IN_PARSING"
        | "NOT_NULL_ASSERT_VIOLATION"
        | "NULL_MAP_KEY"
        | "USER_RAISED_EXCEPTION" => RUNTIME,
        // Names, types and statements that are wrong.
        _ if condition.state.starts_with("42") || condition.state.starts_with("0A") => ANALYSIS,
        _ => SPARK,
    }
}

/// `"INT"`: the type as the condition quotes it.
fn cast_class(target: &str) -> &'static str {
    let target = target.trim_matches('"');
    match target {
        "TINYINT" | "SMALLINT" | "INT" | "BIGINT" | "FLOAT" | "DOUBLE" => NUMBER_FORMAT,
        _ if target.starts_with("DECIMAL") => NUMBER_FORMAT,
        _ if ["DATE", "TIME"].iter().any(|time| target.starts_with(time)) => DATE_TIME,
        _ => RUNTIME,
    }
}
