//! Errors as people read them, in a length that every way takes. A value that cannot be cast stands in them as a whole, and may be a
//! document.

use datafusion::error::DataFusionError;
use firesteel_common::redacted;
use serde_json::Value;
use std::borrow::Cow;

/// What datafusion-distributed says when a part of a query asks for another that has been kept waiting for ten minutes.
pub const KEPT_WAITING: &str = "timed-out while waiting for the plan";

/// How one of Spark's error conditions begins. It goes on as one JSON object.
const CONDITION: &str = "spark:{";

/// A longer text is cut,
const BYTES_MAX: usize = 7 << 10;
/// to so much. With what is put around it, it stays below what masters keep of a message (8 KiB).
const CUT_TO: usize = 6 << 10;

/// The beginning and the end, where a hint may be, and how much is missing in between.
pub fn shortened(text: &str) -> Cow<'_, str> {
    if text.len() <= BYTES_MAX {
        return Cow::Borrowed(text);
    }
    Cow::Owned(cut_within_json(text).unwrap_or_else(|| cut(text, CUT_TO)))
}

fn condition(text: &str) -> Option<Value> {
    let json = &text[text.find(CONDITION)? + CONDITION.len() - 1..];
    serde_json::Deserializer::from_str(json).into_iter().next()?.ok()
}

/// Whether one of Spark's error conditions is about a value, as a division by zero is: its SQLSTATE has the class 22.
pub fn is_data_exception(text: &str) -> bool {
    condition(text).is_some_and(|value| value["state"].as_str().is_some_and(|state| state.starts_with("22")))
}

/// One of Spark's error conditions as Spark shows it, `[DIVIDE_BY_ZERO] …`; any other as it is.
pub fn with_plain_condition(text: &str) -> String {
    let plain = || {
        let value = condition(text)?;
        Some(format!("[{}] {}", value.get("condition")?.as_str()?, value.get("message")?.as_str()?))
    };
    plain().or_else(|| python_exception(text)).unwrap_or_else(|| text.to_owned())
}

/// With the exception first: a traceback has it last, where a short message is cut.
fn python_exception(text: &str) -> Option<String> {
    let traceback = &text[text.find("Traceback (most recent call last):")?..];
    let mut lines = traceback.rsplit_once("\n  File \"")?.1.lines().skip(1);
    let exception = lines.find(|line| line.starts_with(|c: char| !c.is_whitespace()))?;
    Some(format!("[PYTHON_EXCEPTION] {exception}\n{traceback}"))
}

/// Cuts the longest strings of a condition's JSON, which has to stay readable.
fn cut_within_json(text: &str) -> Option<String> {
    let (before, json) = text.split_at(text.find(CONDITION)? + CONDITION.len() - 1);
    let mut values = serde_json::Deserializer::from_str(json).into_iter::<Value>();
    let condition = values.next()?.ok()?;
    let after = &json[values.byte_offset()..];
    let part =
        |text: &str, bytes: usize| if text.len() > 2 * bytes { cut(text, bytes) } else { text.to_owned() };
    let with_parts_of = |bytes: usize| {
        let mut condition = condition.clone();
        map_strings(&mut condition, &|text| part(text, bytes));
        format!("{}{condition}{}", part(before, bytes), part(after, bytes))
    };
    [2048, 1024, 512, 256, 128, 64].into_iter().map(with_parts_of).find(|text| text.len() <= CUT_TO)
}

fn map_strings(value: &mut Value, change: &dyn Fn(&str) -> String) {
    match value {
        Value::String(text) => *text = change(text),
        Value::Object(fields) => fields.values_mut().for_each(|value| map_strings(value, change)),
        _ => {}
    }
}

/// Cuts a text that is longer than `bytes` to about that.
pub fn cut(text: &str, bytes: usize) -> String {
    let begin = text.floor_char_boundary(bytes / 2);
    let end = text.ceil_char_boundary(text.len().saturating_sub(bytes / 2)).max(begin);
    format!("{} … [{} bytes left out] … {}", &text[..begin], end - begin, &text[end..])
}

/// An error without DataFusion's layers and backtraces: the deepest layer that says what happened, as others may read it, in a length that
/// every way takes.
pub fn friendly(error: &DataFusionError) -> String {
    shortened(&redacted(&innermost(error))).into_owned()
}

fn innermost(error: &DataFusionError) -> String {
    let text = match error {
        DataFusionError::Context(_, inner) | DataFusionError::Diagnostic(_, inner) => innermost(inner),
        DataFusionError::Shared(inner) => innermost(inner),
        DataFusionError::External(inner) => match inner.downcast_ref::<DataFusionError>() {
            Some(inner) => innermost(inner),
            None => match inner.downcast_ref::<tonic::Status>() {
                Some(status) => format!("{}: {}", status.code().description(), status.message()),
                None => inner.to_string(),
            },
        },
        // Such as a group that does not fit. "Invalid or Unsupported Configuration" would mislead.
        DataFusionError::Configuration(text) if text.contains("\nhint: ") => text.clone(),
        other => other.strip_backtrace(),
    };
    plain(text.trim_end())
}

/// DataFusion takes some errors of the outside world for bugs of its own, asks to report them, and keeps the cause to itself.
fn plain(text: &str) -> String {
    let text =
        text.split("\nThis issue was likely caused by a bug in DataFusion's code").next().unwrap_or(text);
    // Where Azure or Google gets no login, that of a machine in the cloud is asked for.
    if text.contains("169.254.169.254") && !text.contains("\nhint: ") {
        return format!(
            "{text}\nhint: there is no login for this store: give one in ~/.firesteel/defaults.conf, or for what is public, --conf \
             firesteel.store.skip_signature=true. submit doctor URL shows who asks"
        );
    }
    if text.contains("failed to decode Protobuf message") && text.ends_with("recursion limit reached") {
        return "functions, CASE expressions or operators are nested too deeply for executors\nhint: CASE \
                takes many WHEN; CACHE TABLE keeps what an inner part gives"
            .to_owned();
    }
    if text.contains("incorrectly configured region") {
        return format!(
            "{text}\nhint: export AWS_REGION before submit, or --conf firesteel.store.aws_region=REGION"
        );
    }
    if text.contains(KEPT_WAITING) {
        return "a part of the query has waited for another for more than ten minutes, which it cannot while all stages run at \
                once\nhint: --conf firesteel.execution.mode=staged"
            .to_owned();
    }
    // A nested loop join that runs out of memory would read its first side again, which streams between stages do not allow.
    if text.contains("WorkerConnections stream") && text.contains("was already consumed") {
        return "a join without an equality between its sides does not fit into memory: raise --executor-memory".to_owned();
    }
    text.to_owned()
}
