//! Statements that only lake tables have.

use crate::{Expression, Options, Relation};

#[derive(Debug, Clone, PartialEq)]
pub enum LakeStatement {
    /// A target is a `Table`, perhaps below an `Alias`.
    Delete {
        target: Relation,
        condition: Option<Expression>,
    },
    Update {
        target: Relation,
        condition: Option<Expression>,
        assignments: Vec<ColumnAssignment>,
    },
    Merge(Box<Merge>),
    Optimize {
        table: Vec<String>,
        partitions: Option<Expression>,
        order_by: Vec<Vec<String>>,
    },
    Vacuum {
        table: Vec<String>,
        retain_hours: Option<f64>,
        is_dry_run: bool,
    },
    /// `version` has one of the [options of time travel](TIME_TRAVEL).
    Restore {
        table: Vec<String>,
        version: Options,
    },
}

/// The option of a table or a read with the SQL behind `TIMESTAMP AS OF`, where that is no string.
pub const TIMESTAMP_EXPRESSION: &str = "timestamp as of";
/// The options that read something else than a table's present rows.
pub const TIME_TRAVEL: [&str; 5] =
    ["versionasof", "timestampasof", TIMESTAMP_EXPRESSION, "readchangefeed", "readchangedata"];

#[derive(Debug, Clone, PartialEq)]
pub struct ColumnAssignment {
    /// A column or a field of one, perhaps behind the table's name.
    pub column: Vec<String>,
    pub value: Expression,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Merge {
    pub target: Relation,
    pub source: Relation,
    pub condition: Expression,
    pub matched: Vec<MergeClause>,
    pub not_matched: Vec<MergeClause>,
    pub not_matched_by_source: Vec<MergeClause>,
    pub evolves_schema: bool,
}

/// Of the clauses of one kind, the first whose condition holds acts on a row.
#[derive(Debug, Clone, PartialEq)]
pub struct MergeClause {
    pub condition: Option<Expression>,
    pub action: MergeAction,
}

#[derive(Debug, Clone, PartialEq)]
pub enum MergeAction {
    Delete,
    /// `UPDATE SET …`, or `INSERT …` where nothing is matched.
    Assign(Vec<ColumnAssignment>),
    /// `UPDATE SET *`, `INSERT *`
    AssignAll,
}
