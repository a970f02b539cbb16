//! The errors of row-level statements, under Spark's conditions.

use firesteel_spark_session::errors::ANALYSIS;
use firesteel_spark_tree::Condition;

/// The parameter that tells them from other errors with the same condition.
const REASON: &str = "rowLevelReason";

#[derive(Debug, Clone, Copy)]
pub enum RowLevelError {
    SeveralMatches,
    NonDeterministic,
    InputLost,
    AssignedTwice,
    NestedInsert,
    NotInSource,
    ExtraField,
    MissingField,
}

impl RowLevelError {
    pub fn condition(self, message: impl Into<String>) -> Condition {
        let (name, state) = match self {
            Self::SeveralMatches => ("MERGE_CARDINALITY_VIOLATION", "23K01"),
            Self::NonDeterministic => ("INVALID_NON_DETERMINISTIC_EXPRESSIONS", "42K0E"),
            Self::InputLost => ("QUERY_FAILED", "58000"),
            Self::AssignedTwice | Self::NestedInsert => {
                ("DATATYPE_MISMATCH.INVALID_ROW_LEVEL_OPERATION_ASSIGNMENTS", "42K09")
            }
            Self::NotInSource => ("UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703"),
            Self::ExtraField => ("INCOMPATIBLE_DATA_FOR_TABLE.EXTRA_STRUCT_FIELDS", "KD000"),
            Self::MissingField => ("INCOMPATIBLE_DATA_FOR_TABLE.CANNOT_FIND_DATA", "KD000"),
        };
        let class = match self {
            Self::SeveralMatches | Self::InputLost => "org.apache.spark.SparkRuntimeException",
            _ => ANALYSIS,
        };
        Condition::new(name, state, message).raised_as(class).with(REASON, format!("{self:?}"))
    }

    pub fn is_reason_of(self, error: &Condition) -> bool {
        error.parameters.get(REASON) == Some(&format!("{self:?}"))
    }
}
