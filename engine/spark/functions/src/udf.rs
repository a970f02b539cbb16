//! Functions of ours as DataFusion sees them.
//!
//! They travel to executors by name alone. So each call carries what it needs as constants in front: a NULL of the type that it gives, and
//! the settings of the session.

use crate::call::{Call, Column};
use crate::conform::{conform, plain};
use crate::error::{Result, engine};
use crate::time::pattern::ParserPolicy;
use crate::{Session, Typed, arrow_type};
use arrow::array::ArrayRef;
use arrow::datatypes::{DataType as Arrow, Field, FieldRef};
use datafusion::common::ScalarValue;
use datafusion::error::{DataFusionError, Result as EngineResult};
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use firesteel_sources::invalid_utf8;
use firesteel_spark_tree::{Condition, DataType};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// The settings that travel with a call, if they are set. Their values are single words.
pub(crate) const KERNEL_SETTINGS: &[&str] = &[
    "spark.sql.binaryOutputStyle",
    "spark.sql.chunkBase64String.enabled",
    "spark.sql.legacy.allowZeroIndexInFormatString",
    "spark.sql.legacy.castComplexTypesToString.enabled",
    "spark.sql.legacy.codingErrorAction",
    "spark.sql.legacy.truncateForEmptyRegexSplit",
    "spark.sql.variant.allowDuplicateKeys",
];

/// The type of the result and the settings.
pub(crate) const HEADER_ARGUMENTS: usize = 2;

/// Functions that read little of their array. A lambda gives it to them as a list view.
pub(crate) const TAKE_LIST_VIEWS: [&str; 6] =
    ["spark_get_item", "spark_get", "spark_element_at", "spark_slice", "spark_size_of", "spark_array_size"];

/// What a function does with a batch of rows.
pub(crate) type Kernel = fn(&Call<'_>) -> Result<ArrayRef>;

#[derive(Clone)]
pub(crate) struct Udf {
    name: String,
    kernel: Kernel,
    signature: Signature,
    /// See [`crate::origins`].
    pub origin: Option<Arc<str>>,
}

impl Udf {
    /// `name` as Spark has it; executors know it as `spark_NAME`.
    pub fn new(name: &str, kernel: Kernel, volatile: bool) -> Self {
        let volatility = if volatile { Volatility::Volatile } else { Volatility::Immutable };
        Self {
            name: format!("spark_{name}"),
            kernel,
            signature: Signature::variadic_any(volatility),
            origin: None,
        }
    }

    pub fn with_origin(&self, origin: Option<Arc<str>>) -> Self {
        Self { origin, ..self.clone() }
    }
}

/// Without the origin, like equality.
impl std::fmt::Debug for Udf {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Udf({})", self.name)
    }
}

impl PartialEq for Udf {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for Udf {}

impl Hash for Udf {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

impl ScalarUDFImpl for Udf {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[Arrow]) -> EngineResult<Arrow> {
        types.first().cloned().ok_or_else(|| missing(&self.name))
    }

    fn return_field_from_args(&self, args: ReturnFieldArgs<'_>) -> EngineResult<FieldRef> {
        let first = args.arg_fields.first().ok_or_else(|| missing(&self.name))?;
        Ok(Arc::new(Field::new(&self.name, first.data_type().clone(), true)))
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> EngineResult<ColumnarValue> {
        let constant = self.signature.volatility != Volatility::Volatile
            && args.args.iter().all(|value| matches!(value, ColumnarValue::Scalar(_)));
        let result = args.return_field.data_type();
        let mut values = args.args.into_iter().skip(1);
        let settings = match values.next() {
            Some(ColumnarValue::Scalar(ScalarValue::Utf8(Some(settings)))) => settings,
            _ => return Err(missing(&self.name)),
        };
        let (settings, origin) = match settings.split_once(crate::origins::SEPARATOR) {
            Some((settings, origin)) => (settings, Some(origin)),
            None => (settings.as_str(), self.origin.as_deref()),
        };
        let (mode, time_zone) = settings.split_once(' ').unwrap_or(("ansi", "UTC"));
        let mut columns = values.map(|value| column(value, &self.name)).collect::<Result<Vec<_>>>()?;
        if DECODING.iter().any(|part| self.name.contains(part)) {
            for column in &mut columns {
                column.array = invalid_utf8::replaced(column.array.clone())?;
            }
        }
        if OF_BYTES.iter().any(|ending| self.name.ends_with(ending)) {
            for column in &mut columns {
                column.array = invalid_utf8::to_bytes(&column.array)?;
            }
        }
        let call = Call {
            columns,
            rows: if constant { 1 } else { args.number_rows },
            result,
            ansi: mode.starts_with("ansi"),
            parser_policy: match (mode.contains(",loose"), mode.contains(",exception")) {
                (true, _) => ParserPolicy::Legacy,
                (_, true) => ParserPolicy::Exception,
                _ => ParserPolicy::Corrected,
            },
            last_key_wins: mode.ends_with(",last"),
            time_zone,
            settings: mode,
        };
        let array = conform((self.kernel)(&call).map_err(|fault| fault.in_expression(origin))?, result)?;
        if array.len() != call.rows {
            return Err(engine(format!("{} gave {} rows of {}", self.name, array.len(), call.rows)).into());
        }
        match constant {
            true => Ok(ColumnarValue::Scalar(ScalarValue::try_from_array(&array, 0)?)),
            false => Ok(ColumnarValue::Array(array)),
        }
    }
}

/// Parts of the names of functions that decode their strings in Spark, which replaces invalid bytes.
const DECODING: [&str; 14] = [
    "ascii",
    "initcap",
    "lower",
    "upper",
    "csv",
    "encode",
    "format_string",
    "json",
    "regexp",
    "rlike",
    "split",
    "to_binary",
    "translate",
    "xml",
];

/// The endings of those that read the bytes.
const OF_BYTES: [&str; 3] = ["_utf8", "bit_length", "octet_length"];

fn missing(name: &str) -> DataFusionError {
    DataFusionError::Plan(format!("{name} is for plans made of Spark's functions; it takes their type first"))
}

fn column(value: ColumnarValue, function: &str) -> Result<Column> {
    let (array, constant) = match value {
        ColumnarValue::Array(array) => (array, false),
        ColumnarValue::Scalar(value) => (value.to_array()?, true),
    };
    let stays = matches!(array.data_type(), Arrow::ListView(_)) && TAKE_LIST_VIEWS.contains(&function);
    Ok(Column { array: if stays { array } else { plain(array)? }, constant })
}

/// The constants that stand before the arguments of each function of ours.
pub(crate) fn header(data_type: &DataType, session: &Session) -> std::result::Result<[Expr; 2], Condition> {
    let null = ScalarValue::try_new_null(&arrow_type(data_type))
        .map_err(|_| Condition::unsupported(format!("a function that gives {}", data_type.sql())))?;
    // DataFusion's timestamp constants are equal whatever their zones, so it would take two calls for one common subexpression.
    let ntz = if *data_type == DataType::TimestampNtz { ",ntz" } else { "" };
    let mode = format!("{}{ntz}", if session.ansi { "ansi" } else { "legacy" });
    let dates = match ParserPolicy::of(session) {
        ParserPolicy::Corrected => "",
        ParserPolicy::Legacy => ",loose",
        ParserPolicy::Exception => ",exception",
    };
    let keys = if session.last_key_wins { ",last" } else { "" };
    let set = |key: &&str| {
        Some(format!(",{key}={}", session.conf.get(key)?.to_lowercase().replace([' ', ','], "")))
    };
    let others: String = KERNEL_SETTINGS.iter().filter_map(set).collect();
    let settings = ScalarValue::Utf8(Some(format!("{mode}{dates}{others}{keys} {}", session.time_zone)));
    Ok([Expr::Literal(null, None), Expr::Literal(settings, None)])
}

/// For optimizer rules: the arguments behind the header, if this is a call of our function `name`.
pub fn own_arguments<'a>(expr: &'a Expr, name: &str) -> Option<&'a [Expr]> {
    match expr {
        Expr::ScalarFunction(call) if call.name().strip_prefix("spark_") == Some(name) => call.args.get(2..),
        _ => None,
    }
}

/// For optimizer rules: a call of one of ours that no setting changes.
pub fn own_call(name: &str, result: &Arrow, arguments: impl IntoIterator<Item = Expr>) -> EngineResult<Expr> {
    let function = crate::lookup::own(name).map_err(crate::error::Fault::from)?;
    let header =
        [ScalarValue::try_new_null(result)?, "ansi UTC".into()].map(|value| Expr::Literal(value, None));
    Ok(function.call(header.into_iter().chain(arguments).collect()))
}

/// A call of one of ours.
pub(crate) fn call(
    function: Arc<ScalarUDF>,
    arguments: Vec<Typed>,
    data_type: DataType,
    nullable: bool,
    session: &Session,
) -> std::result::Result<Typed, Condition> {
    let mut args = Vec::with_capacity(arguments.len() + 2);
    args.extend(header(&data_type, session)?);
    args.extend(arguments.into_iter().map(|argument| argument.expr));
    let expr = Expr::ScalarFunction(ScalarFunction::new_udf(function, args));
    Ok(Typed { expr, data_type, nullable })
}
