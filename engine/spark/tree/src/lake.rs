//! Statements that plain files lack: row changes, maintenance and transactions.

use crate::{Condition, Expression, Field, Literal, Options, PartitionTransform, Relation, TableDefinition};

#[derive(Debug, Clone, PartialEq)]
pub enum LakeStatement {
    ChangeRows(RowChange),
    Maintain(TableMaintenance),
    /// `CALL catalog.system.expire_snapshots(…)`. An argument may be a `NamedArgument`.
    Call {
        procedure: Vec<String>,
        arguments: Vec<Expression>,
    },
    /// The table may be ``parquet.`path` ``.
    ConvertToDelta {
        table: Vec<String>,
        partition_columns: Vec<Field>,
    },
    StartTransaction,
    Commit,
    Rollback,
}

#[derive(Debug, Clone, PartialEq)]
pub enum RowChange {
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
}

impl RowChange {
    pub fn keyword(&self) -> &'static str {
        match self {
            Self::Delete { .. } => "DELETE",
            Self::Update { .. } => "UPDATE",
            Self::Merge(_) => "MERGE",
        }
    }

    pub fn target(&self) -> &Relation {
        match self {
            Self::Delete { target, .. } | Self::Update { target, .. } => target,
            Self::Merge(merge) => &merge.target,
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub enum TableMaintenance {
    Optimize {
        table: Vec<String>,
        partitions: Option<Expression>,
        order_by: Vec<Vec<String>>,
    },
    /// `REORG TABLE … APPLY (PURGE)`
    Purge {
        table: Vec<String>,
        partitions: Option<Expression>,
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
    /// `GENERATE symlink_format_manifest FOR TABLE …`
    Generate {
        table: Vec<String>,
        mode: String,
    },
}

/// What follows `CLONE`.
#[derive(Debug, Clone, PartialEq)]
pub struct CloneSource {
    pub table: Vec<String>,
    /// Empty, or one of the [options of time travel](TIME_TRAVEL).
    pub version: Options,
    pub is_shallow: bool,
}

impl TableMaintenance {
    pub fn keyword(&self) -> &'static str {
        match self {
            Self::Optimize { .. } => "OPTIMIZE",
            Self::Purge { .. } => "REORG",
            Self::Vacuum { .. } => "VACUUM",
            Self::Restore { .. } => "RESTORE",
            Self::Generate { .. } => "GENERATE",
        }
    }

    pub fn table(&self) -> &[String] {
        let (Self::Optimize { table, .. }
        | Self::Purge { table, .. }
        | Self::Vacuum { table, .. }
        | Self::Restore { table, .. }
        | Self::Generate { table, .. }) = self;
        table
    }
}

impl TryFrom<Expression> for PartitionTransform {
    type Error = Condition;

    fn try_from(expression: Expression) -> Result<Self, Condition> {
        let invalid = || {
            let message = "a table is partitioned by columns, or by years, months, days, hours, bucket or truncate of one column";
            Condition::new("INVALID_PARTITION_TRANSFORM", "42601", message)
        };
        let (function, arguments) = match expression {
            Expression::Column { parts, .. } => return Ok(Self::identity(parts)),
            Expression::Function { name, arguments, .. } => (name.to_lowercase(), arguments),
            _ => return Err(invalid()),
        };
        let (mut column, mut width) = (None, None);
        for argument in arguments {
            match argument {
                Expression::Column { parts, .. } if column.is_none() => column = Some(parts),
                Expression::Literal(Literal::Integer(number @ 1..)) if width.is_none() => {
                    width = Some(number.unsigned_abs())
                }
                _ => return Err(invalid()),
            }
        }
        Ok(Self { function, width, column: column.ok_or_else(invalid)? })
    }
}

impl TableDefinition {
    pub fn set_partitioning(&mut self, fields: Vec<PartitionTransform>) {
        (self.partition_by, self.partition_transforms) = Default::default();
        match fields.iter().all(PartitionTransform::is_identity) {
            true => self.partition_by.extend(fields.iter().map(|field| field.column.join("."))),
            false => self.partition_transforms = fields,
        }
    }
}

/// The option of a table or a read with the SQL behind `TIMESTAMP AS OF`, where that is no string.
pub const TIMESTAMP_EXPRESSION: &str = "timestamp as of";
/// The options that read something else than a table's present rows.
pub const TIME_TRAVEL: [&str; 12] = [
    "versionasof",
    "timestampasof",
    TIMESTAMP_EXPRESSION,
    "readchangefeed",
    "readchangedata",
    "snapshot-id",
    "as-of-timestamp",
    "branch",
    "tag",
    "scan.snapshot-id",
    "scan.timestamp-millis",
    "scan.tag-name",
];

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
