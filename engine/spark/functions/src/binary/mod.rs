//! Single records of Avro and Protobuf as values, and back: `from_avro`, `to_protobuf` and their kin.

pub(crate) mod avro;
pub(crate) mod datum;
pub(crate) mod protobuf;

use crate::call::Call;
use crate::error::{Result, engine};
use crate::signature::unexpected;
use crate::{Session, Typed, build};
use firesteel_spark_tree::{Condition, DataType, Options};

/// Of a schema with its named types written out. A short one can describe values that exhaust the memory or the stack.
const TYPES_MAX: usize = 100_000;
const DEPTH_MAX: usize = 64;

fn options_of(value: Option<&Typed>) -> std::result::Result<Options, Condition> {
    value.filter(|value| value.data_type != DataType::Null).map_or(Ok(Options::new()), build::given_options)
}

fn as_argument(options: &Options) -> Typed {
    build::option(&serde_json::json!(options).to_string())
}

fn options_in(call: &Call<'_>, at: usize) -> Result<Options> {
    serde_json::from_str(call.option(at)?.unwrap_or_default()).map_err(|error| engine(error.to_string()))
}

fn flag(options: &Options, name: &str) -> std::result::Result<bool, Condition> {
    let invalid =
        |_| Condition::new("INVALID_OPTIONS", "22023", format!("the option {name} is true or false"));
    options.get(name).map_or(Ok(false), |value| value.to_lowercase().parse().map_err(invalid))
}

/// As in Spark, a mode that is not known is `PERMISSIVE`.
fn is_permissive(options: &Options) -> std::result::Result<bool, Condition> {
    match options.get("mode").map(|mode| mode.to_lowercase()).as_deref() {
        None | Some("failfast") => Ok(false),
        Some("dropmalformed") => {
            Err(Condition::new("PARSE_MODE_UNSUPPORTED", "42601", "the modes are PERMISSIVE and FAILFAST"))
        }
        Some(_) => Ok(true),
    }
}

fn bytes(function: &str, value: &Typed, session: &Session) -> std::result::Result<Typed, Condition> {
    match value.data_type {
        DataType::Binary | DataType::Null => build::to(value.clone(), &DataType::Binary, session),
        _ => Err(unexpected(function, 0, "BINARY", &value.data_type)),
    }
}

fn malformed(condition: &str, state: &'static str, why: &str) -> Condition {
    let message =
        format!("a message does not fit the schema: {why}; the option mode=PERMISSIVE makes NULL of it");
    Condition::new(condition, state, message).raised_as("org.apache.spark.SparkException")
}
