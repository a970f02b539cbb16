//! Relations: what a DataFrame or a query is.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::{CatalogCommand, DataType, Expression, Literal, Opaque, Options, PythonFunction, SortOrder};

#[derive(Debug, Clone, PartialEq)]
pub struct Relation {
    /// The client's number, by which `df.x` finds this node again.
    pub plan_id: Option<i64>,
    pub node: Node,
}

impl From<Node> for Relation {
    fn from(node: Node) -> Self {
        Self { plan_id: None, node }
    }
}

type Input = Box<Relation>;

#[derive(Debug, Clone, PartialEq)]
pub enum Node {
    // Sources
    /// A table, a view or a name of `WITH`; `` parquet.`/data/x` `` is a file.
    Table {
        name: Vec<String>,
        options: Options,
    },
    Read {
        format: Option<String>,
        schema: Option<DataType>,
        options: Options,
        paths: Vec<String>,
    },
    /// `readStream`, of a `Table` or a `Read`.
    Stream(Box<Node>),
    /// Rows that came with the query: an Arrow IPC stream, and the schema that it is read with.
    Local {
        data: Option<Vec<u8>>,
        schema: Option<DataType>,
    },
    /// A checkpoint, by its id.
    CachedRelation(String),
    /// Rows that are resolved already, for the trees that a `Library` call is expanded to.
    Resolved(Opaque),
    /// `VALUES (…), (…)`.
    Values(Vec<Vec<Expression>>),
    /// `SELECT 1`: one row without columns.
    OneRow,
    Range {
        start: i64,
        end: i64,
        step: i64,
        partitions: Option<u32>,
    },
    /// `FROM explode(…)`, `spark.tvf.…`.
    TableFunction {
        name: String,
        arguments: Vec<Expression>,
    },
    PythonTable {
        function: Arc<PythonFunction>,
        arguments: Vec<Expression>,
    },

    // One input
    /// Aggregates without `GROUP BY`, windows and generators may stand among the expressions.
    Project {
        input: Input,
        expressions: Vec<Expression>,
    },
    Filter {
        input: Input,
        condition: Expression,
    },
    /// `HAVING`: a filter that may speak of the aggregate's groups and of columns before it.
    Having {
        input: Input,
        condition: Expression,
    },
    Distinct(Input),
    /// Without columns: all of them.
    Deduplicate {
        input: Input,
        columns: Vec<String>,
        within_watermark: bool,
    },
    Watermark {
        input: Input,
        event_time: Vec<String>,
        delay: String,
    },
    /// `global` is false for `SORT BY` and `sortWithinPartitions`. `ORDER BY ALL` is an order by a column called `ALL`.
    Sort {
        input: Input,
        order: Vec<SortOrder>,
        global: bool,
    },
    /// In SQL a limit may be an expression of constants. `LIMIT ALL` is a column called `ALL`.
    Limit {
        input: Input,
        limit: Expression,
    },
    Offset {
        input: Input,
        offset: Expression,
    },
    Tail {
        input: Input,
        limit: u32,
    },
    /// DataFrames put the grouping columns before `aggregates`; SQL lists what it selects (`select_list`).
    Aggregate {
        input: Input,
        kind: GroupKind,
        grouping: Vec<Expression>,
        aggregates: Vec<Expression>,
        select_list: bool,
        pivot: Option<Pivot>,
    },
    Alias {
        input: Input,
        name: Vec<String>,
        columns: Vec<String>,
    },
    ToDf {
        input: Input,
        columns: Vec<String>,
    },
    /// In order; a name that exists is replaced where it stands.
    WithColumns {
        input: Input,
        columns: Vec<Expression>,
    },
    WithColumnsRenamed {
        input: Input,
        renames: Vec<(String, String)>,
    },
    Drop {
        input: Input,
        columns: Vec<Expression>,
        names: Vec<String>,
    },
    ToSchema {
        input: Input,
        schema: DataType,
    },
    Hint {
        input: Input,
        name: String,
        parameters: Vec<Expression>,
    },
    Sample {
        input: Input,
        sampling: Sampling,
    },
    Repartition {
        input: Input,
        partitions: u32,
        shuffle: bool,
    },
    RepartitionBy {
        input: Input,
        expressions: Vec<Expression>,
        partitions: Option<u32>,
    },
    Unpivot {
        input: Input,
        unpivot: Unpivot,
    },
    /// `PIVOT (…)` of SQL.
    PivotRows {
        input: Input,
        aggregates: Vec<Expression>,
        pivot: Pivot,
    },
    /// `LATERAL VIEW`.
    Generate {
        input: Input,
        generator: Generator,
    },
    Transpose {
        input: Input,
        index: Vec<Expression>,
    },
    /// Metrics that are reported beside the rows.
    Observe {
        input: Input,
        name: String,
        metrics: Vec<Expression>,
    },
    /// `from_csv`, `from_json` over a column of lines: `spark.read.json(df)`.
    Parse {
        input: Input,
        format: String,
        schema: Option<DataType>,
        options: Options,
    },
    /// `mapInPandas` and its kin; with keys, `applyInPandas` and its kin.
    PythonMap {
        input: Input,
        function: Arc<PythonFunction>,
        keys: Option<Vec<Expression>>,
    },

    // Several inputs
    PythonCogroup {
        left: Input,
        left_keys: Vec<Expression>,
        right: Input,
        right_keys: Vec<Expression>,
        function: Arc<PythonFunction>,
    },
    Join {
        left: Input,
        right: Input,
        kind: JoinKind,
        condition: JoinCondition,
        lateral: bool,
    },
    AsOfJoin(Box<AsOfJoin>),
    /// A call of `pyspark.ml` or GraphFrames. Its library expands it, once the inputs are resolved.
    Library {
        call: Opaque,
        inputs: Vec<Relation>,
    },
    SetOperation {
        left: Input,
        right: Input,
        operator: SetOperator,
        all: bool,
        by_name: bool,
        allow_missing: bool,
    },
    With {
        tables: Vec<CommonTable>,
        input: Input,
    },

    // What a client draws or asks often
    ShowString {
        input: Input,
        rows: i32,
        truncate: i32,
        vertical: bool,
    },
    HtmlString {
        input: Input,
        rows: i32,
        truncate: i32,
    },
    FillNa {
        input: Input,
        columns: Vec<String>,
        values: Vec<Literal>,
    },
    /// `at_least`: keeps rows with that many values; without it none may be missing.
    DropNa {
        input: Input,
        columns: Vec<String>,
        at_least: Option<u32>,
    },
    Replace {
        input: Input,
        columns: Vec<String>,
        pairs: Vec<(Literal, Literal)>,
    },
    Summary {
        input: Input,
        statistics: Vec<String>,
    },
    Describe {
        input: Input,
        columns: Vec<String>,
    },
    Crosstab {
        input: Input,
        left: String,
        right: String,
    },
    Covariance {
        input: Input,
        left: String,
        right: String,
    },
    Correlation {
        input: Input,
        left: String,
        right: String,
    },
    ApproxQuantile {
        input: Input,
        columns: Vec<String>,
        probabilities: Vec<f64>,
        error: f64,
    },
    FrequentItems {
        input: Input,
        columns: Vec<String>,
        support: f64,
    },
    SampleBy {
        input: Input,
        column: Expression,
        fractions: Vec<(Literal, f64)>,
        seed: i64,
    },
    /// `SHOW …`, `DESCRIBE …`, and the calls of `spark.catalog`.
    Catalog {
        command: CatalogCommand,
        arguments: BTreeMap<String, String>,
    },
}

impl Node {
    /// As the partitions of [`Self::RepartitionBy`]: one for each key that occurs, and so none without rows.
    pub const PARTITION_FOR_EACH_KEY: u32 = i32::MAX as u32;

    /// The input of a node that has just one.
    pub fn input(&self) -> Option<&Relation> {
        match self {
            Self::Distinct(input)
            | Self::Project { input, .. }
            | Self::Filter { input, .. }
            | Self::Having { input, .. }
            | Self::Deduplicate { input, .. }
            | Self::Watermark { input, .. }
            | Self::Sort { input, .. }
            | Self::Limit { input, .. }
            | Self::Offset { input, .. }
            | Self::Tail { input, .. }
            | Self::Aggregate { input, .. }
            | Self::Alias { input, .. }
            | Self::ToDf { input, .. }
            | Self::WithColumns { input, .. }
            | Self::WithColumnsRenamed { input, .. }
            | Self::Drop { input, .. }
            | Self::ToSchema { input, .. }
            | Self::Hint { input, .. }
            | Self::Sample { input, .. }
            | Self::Repartition { input, .. }
            | Self::RepartitionBy { input, .. }
            | Self::Unpivot { input, .. }
            | Self::PivotRows { input, .. }
            | Self::Generate { input, .. }
            | Self::Transpose { input, .. }
            | Self::Observe { input, .. }
            | Self::Parse { input, .. }
            | Self::PythonMap { input, .. }
            | Self::With { input, .. }
            | Self::ShowString { input, .. }
            | Self::HtmlString { input, .. }
            | Self::FillNa { input, .. }
            | Self::DropNa { input, .. }
            | Self::Replace { input, .. }
            | Self::Summary { input, .. }
            | Self::Describe { input, .. }
            | Self::Crosstab { input, .. }
            | Self::Covariance { input, .. }
            | Self::Correlation { input, .. }
            | Self::ApproxQuantile { input, .. }
            | Self::FrequentItems { input, .. }
            | Self::SampleBy { input, .. } => Some(input),
            _ => None,
        }
    }
}

/// Joins each left row with the one right row whose `right_as_of` is nearest to its `left_as_of`.
#[derive(Debug, Clone, PartialEq)]
pub struct AsOfJoin {
    pub left: Relation,
    pub right: Relation,
    pub left_as_of: Expression,
    pub right_as_of: Expression,
    pub condition: JoinCondition,
    /// Whether left rows without a match stay.
    pub is_outer: bool,
    pub tolerance: Option<Expression>,
    pub allows_exact_matches: bool,
    pub direction: AsOfDirection,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AsOfDirection {
    Backward,
    Forward,
    Nearest,
}

#[derive(Debug, Clone, PartialEq)]
pub struct CommonTable {
    pub name: String,
    /// Whether it may read itself.
    pub is_recursive: bool,
    /// `MAX RECURSION LEVEL n`.
    pub max_level: Option<i64>,
    pub columns: Vec<String>,
    pub relation: Relation,
}

#[derive(Debug, Clone, PartialEq)]
pub enum GroupKind {
    GroupBy,
    /// `GROUP BY ALL`.
    All,
    /// `|> AGGREGATE … GROUP BY`, where a number is a column of the input.
    Piped,
    Rollup,
    Cube,
    GroupingSets(Vec<Vec<Expression>>),
}

#[derive(Debug, Clone, PartialEq)]
pub struct Pivot {
    pub columns: Vec<Expression>,
    /// Constants, perhaps with an alias. None: those that occur.
    pub values: Vec<Expression>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Unpivot {
    pub ids: Option<Vec<Expression>>,
    /// Each a set of columns that become one row, perhaps with a name. None: all that are no ids.
    pub values: Option<Vec<(Vec<Expression>, Option<String>)>>,
    pub name_column: String,
    pub value_columns: Vec<String>,
    pub include_nulls: bool,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Generator {
    pub function: Expression,
    pub outer: bool,
    pub table: Option<String>,
    pub columns: Vec<String>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Sampling {
    pub lower: f64,
    pub upper: f64,
    pub with_replacement: bool,
    /// `randomSplit` sorts the rows of each partition.
    pub sorts_first: bool,
    pub seed: Option<i64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Cross,
    Left,
    Right,
    Full,
    LeftSemi,
    LeftAnti,
}

#[derive(Debug, Clone, PartialEq)]
pub enum JoinCondition {
    None,
    On(Expression),
    Using(Vec<String>),
    Natural,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SetOperator {
    Union,
    Intersect,
    Except,
}
