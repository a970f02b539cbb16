//! Statements and commands: what does something instead of giving rows.

use crate::{
    Compound, DataType, DeferredStatement, ExecuteImmediate, Expression, Field, FunctionDefinition,
    LakeStatement, Options, PartitionTransform, Relation, SortOrder, VariableStatement,
};

#[derive(Debug, Clone, PartialEq)]
pub enum Statement {
    Query(Relation),
    CreateView(ViewDefinition),
    CreateTable(TableDefinition),
    DropTable {
        name: Vec<String>,
        if_exists: bool,
        view: bool,
        purge: bool,
    },
    /// `ALTER TABLE`, `ALTER VIEW`, `COMMENT ON`.
    AlterTable {
        name: Vec<String>,
        /// Whether the statement says `VIEW`.
        view: bool,
        change: TableChange,
    },
    TruncateTable {
        name: Vec<String>,
    },
    CreateDatabase {
        name: Vec<String>,
        if_not_exists: bool,
        location: Option<String>,
        comment: Option<String>,
        properties: Options,
    },
    AlterDatabase {
        name: Vec<String>,
        change: MetadataChange,
    },
    DropDatabase {
        name: Vec<String>,
        if_exists: bool,
        cascade: bool,
    },
    Use {
        name: Vec<String>,
    },
    Write(Write),
    /// `insertInto`, whose overwrite differs from that of SQL.
    InsertInto(Write),
    /// `saveAsTable`: creates the table of its query, or else does what the mode says.
    SaveAsTable(TableDefinition, SaveMode),
    /// `writeTo(table).overwrite(condition)`, `INSERT … REPLACE WHERE`
    OverwriteWhere(Write, Expression),
    /// `writeTo(table).overwritePartitions()`
    OverwritePartitions(Write),
    Lake(LakeStatement),
    /// A key without a value asks; without a key all are shown.
    Set {
        key: Option<String>,
        value: Option<String>,
    },
    Reset {
        key: Option<String>,
    },
    Cache {
        name: Vec<String>,
        query: Option<Relation>,
        lazy: bool,
    },
    Uncache {
        name: Vec<String>,
        if_exists: bool,
    },
    ClearCache,
    Refresh {
        name: Vec<String>,
    },
    /// `mode`: simple, extended, formatted, codegen or cost.
    Explain {
        statement: Box<Statement>,
        mode: String,
    },
    Variable(VariableStatement),
    ExecuteImmediate(ExecuteImmediate),
    CreateFunction(FunctionDefinition),
    Script(Compound),
    Deferred(DeferredStatement),
    /// One after the other: `FROM t INSERT … INSERT …`, several partitions.
    Several(Vec<Statement>),
}

/// What tables, views and databases have in common.
#[derive(Debug, Clone, PartialEq)]
pub enum MetadataChange {
    SetProperties(Options),
    UnsetProperties(Vec<String>),
    SetComment(Option<String>),
    SetLocation(String),
}

#[derive(Debug, Clone, PartialEq)]
pub struct NewColumn {
    /// The struct that gets the field; empty for a column.
    pub parent: Vec<String>,
    pub field: Field,
    pub position: ColumnPosition,
}

#[derive(Debug, Clone, PartialEq)]
pub enum ColumnPosition {
    First,
    After(String),
    Last,
}

#[derive(Debug, Clone, PartialEq)]
pub enum TableChange {
    Metadata(MetadataChange),
    Rename(Vec<String>),
    AddColumns(Vec<NewColumn>),
    AlterColumns(Vec<(String, ColumnChange)>),
    /// No columns for `CLUSTER BY NONE`.
    ClusterBy(Vec<Vec<String>>),
    /// `ALTER VIEW … WITH SCHEMA`.
    SetSchemaMode(String),
    RenameColumn {
        column: Vec<String>,
        to: String,
    },
    DropColumns {
        columns: Vec<Vec<String>>,
        if_exists: bool,
    },
    /// `ADD CONSTRAINT name CHECK (sql)`
    AddConstraint {
        name: String,
        sql: String,
    },
    DropConstraint {
        name: String,
        if_exists: bool,
    },
    /// `ADD`, `DROP` and `REPLACE PARTITION FIELD`. The new one may have a name.
    PartitionField {
        dropped: Option<PartitionTransform>,
        added: Option<(PartitionTransform, Option<String>)>,
    },
    /// What no table can do here, such as `REPLACE COLUMNS`.
    Unsupported(&'static str),
    /// `ALTER VIEW … AS`.
    SetQuery {
        query: Box<Relation>,
        text: String,
    },
}

#[derive(Debug, Clone, PartialEq)]
pub enum ColumnChange {
    Comment(String),
    Type(DataType),
    /// The text behind `SET DEFAULT`, or none for `DROP DEFAULT`.
    Default(Option<String>),
    DropNotNull,
    Move(ColumnPosition),
}

/// `CLUSTERED BY … SORTED BY … INTO … BUCKETS`
#[derive(Debug, Clone, PartialEq)]
pub struct Buckets {
    pub count: u32,
    pub columns: Vec<String>,
    pub sorted_by: Vec<String>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct ViewDefinition {
    pub name: Vec<String>,
    /// Other names for the query's columns, each perhaps with a comment.
    pub columns: Vec<(String, Option<String>)>,
    pub query: Relation,
    /// The query as it was written.
    pub text: String,
    pub comment: Option<String>,
    pub properties: Options,
    /// What follows `WITH SCHEMA`, in capitals.
    pub schema_mode: Option<String>,
    pub temporary: bool,
    pub global: bool,
    pub replace: bool,
    pub if_not_exists: bool,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct TableDefinition {
    pub name: Vec<String>,
    pub schema: Option<DataType>,
    /// `USING`; without it Parquet.
    pub format: Option<String>,
    pub options: Options,
    pub partition_by: Vec<String>,
    /// In the place of `partition_by`, if any field is more than a column.
    pub partition_transforms: Vec<PartitionTransform>,
    pub buckets: Option<Buckets>,
    /// `CLUSTER BY`: columns, or fields of them.
    pub cluster_by: Vec<Vec<String>>,
    /// Whether the format was named by `STORED AS`.
    pub is_hive_serde: bool,
    pub clone_of: Option<Box<crate::CloneSource>>,
    pub location: Option<String>,
    pub query: Option<Relation>,
    pub comment: Option<String>,
    /// `TBLPROPERTIES`. Their names keep their case.
    pub properties: Options,
    /// `CREATE TEMPORARY VIEW … USING csv OPTIONS (…)`.
    pub temporary_view: bool,
    pub if_not_exists: bool,
    pub replace: bool,
    /// `REPLACE TABLE`, without `CREATE OR`.
    pub must_exist: bool,
}

/// `df.write…`, `INSERT`, `CREATE TABLE … AS` over files.
#[derive(Debug, Clone, PartialEq)]
pub struct Write {
    pub input: Relation,
    pub target: WriteTarget,
    pub format: Option<String>,
    pub mode: SaveMode,
    pub partition_by: Vec<String>,
    pub sort_by: Vec<SortOrder>,
    pub options: Options,
}

#[derive(Debug, Clone, PartialEq)]
pub enum WriteTarget {
    Path(String),
    /// `insertInto`, `INSERT`.
    Insert(InsertTarget),
    /// `format("noop")`, and others that need no place.
    None,
}

#[derive(Debug, Clone, PartialEq)]
pub struct InsertTarget {
    pub table: Vec<String>,
    pub columns: Vec<String>,
    /// `PARTITION (a = 1, b)`.
    pub partition: Vec<(String, Option<Expression>)>,
    pub by_name: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SaveMode {
    ErrorIfExists,
    Append,
    Overwrite,
    Ignore,
}

/// The option with the `clusterBy` of a `save`: one column a line. No user's option has a blank in its name.
pub const CLUSTER_BY: &str = "cluster by";
