//! Why a query has no plan.

use datafusion::error::DataFusionError;
use firesteel_spark_tree::Condition;

/// A condition in a box: results are returned through every level of a deep query.
#[derive(Debug)]
pub struct Fault(pub Box<Condition>);

pub type Result<T> = std::result::Result<T, Fault>;

impl From<Condition> for Fault {
    fn from(condition: Condition) -> Self {
        Self(Box::new(condition))
    }
}

impl From<Fault> for Condition {
    fn from(fault: Fault) -> Self {
        *fault.0
    }
}

impl From<DataFusionError> for Fault {
    fn from(error: DataFusionError) -> Self {
        let text = error.to_string();
        Condition::found_in(&text).unwrap_or_else(|| Condition::new("INTERNAL_ERROR", "XX000", text)).into()
    }
}

impl From<arrow::error::ArrowError> for Fault {
    fn from(error: arrow::error::ArrowError) -> Self {
        DataFusionError::from(error).into()
    }
}

impl Fault {
    /// An `AnalysisException`.
    pub fn new(name: &str, state: &'static str, message: impl Into<String>) -> Self {
        Condition::new(name, state, message).raised_as("org.apache.spark.sql.AnalysisException").into()
    }

    pub fn with(self, parameter: &str, value: impl Into<String>) -> Self {
        self.0.with(parameter, value).into()
    }
}

/// `` `t`.`a` ``
pub fn quoted<S: AsRef<str>>(parts: impl IntoIterator<Item = S>) -> String {
    let parts = parts.into_iter().map(|part| format!("`{}`", part.as_ref().replace('`', "``")));
    parts.collect::<Vec<_>>().join(".")
}

pub fn illegal(message: impl Into<String>) -> Fault {
    Condition::new("INVALID_PARAMETER_VALUE", "22023", message)
        .raised_as("org.apache.spark.SparkIllegalArgumentException")
        .into()
}
