//! Expressions.

use crate::{DataType, Literal, Opaque, Origin, PythonFunction, Relation};
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq)]
pub enum Expression {
    Literal(Literal),
    /// `a.b.c`: a column, or a field of one. `plan_id` is the relation that `df.x` was taken from.
    Column {
        parts: Vec<String>,
        plan_id: Option<i64>,
    },
    /// `*`, `t.*`, `t.* EXCEPT (a)`.
    Star {
        target: Vec<String>,
        except: Vec<Vec<String>>,
        plan_id: Option<i64>,
    },
    /// All columns whose names match: `` SELECT `(id)?+.+` ``, `df.colRegex`.
    Regex {
        pattern: String,
        plan_id: Option<i64>,
    },
    /// A function or operator by Spark's name: `+ - * / % div == <=> < <= > >= != and or not ~ in like when isnull`, `sum`, `explode`.
    /// `when` has condition and value in turns, then perhaps the value of `ELSE`. `a BETWEEN b AND c` is `between`, `a != b` is `not(==)`,
    /// as their columns are called. A name that the user wrote keeps its case.
    Function {
        name: String,
        arguments: Vec<Expression>,
        distinct: bool,
        /// `FILTER (WHERE …)`.
        filter: Option<Box<Expression>>,
        /// `IGNORE NULLS`, `RESPECT NULLS`.
        ignore_nulls: Option<bool>,
        /// `WITHIN GROUP (ORDER BY …)`.
        within_group: Vec<SortOrder>,
        origin: Origin,
    },
    Python {
        function: Arc<PythonFunction>,
        arguments: Vec<Expression>,
    },
    /// A function that a library has built, and that has no name in SQL.
    Library {
        function: Opaque,
        arguments: Vec<Expression>,
    },
    /// `name => value`.
    NamedArgument {
        name: String,
        value: Box<Expression>,
    },
    /// `TIMESTAMP '2020-01-01'` names no zone, so that only the session knows the instant: it is an `Ansi` cast of a constant without
    /// zone, and is shown as it was written.
    Cast {
        child: Box<Expression>,
        to: DataType,
        mode: CastMode,
        origin: Origin,
    },
    /// Several names only where a generator gives several columns.
    Alias {
        child: Box<Expression>,
        names: Vec<String>,
        metadata: Option<String>,
    },
    Window {
        function: Box<Expression>,
        partition_by: Vec<Expression>,
        order_by: Vec<SortOrder>,
        frame: Option<Frame>,
    },
    /// `(x, i) -> x + i`. In the body, the parameters are `LambdaVariable`.
    Lambda {
        parameters: Vec<String>,
        body: Box<Expression>,
    },
    LambdaVariable(String),
    /// `child[extraction]`; a field of a struct when the extraction is a constant text.
    Extract {
        child: Box<Expression>,
        extraction: Box<Expression>,
    },
    /// `withField`; without a value `dropFields`.
    UpdateField {
        child: Box<Expression>,
        field: String,
        value: Option<Box<Expression>>,
    },
    Subquery {
        relation: Box<Relation>,
        kind: SubqueryKind,
    },
    /// An order where an expression is expected; only sorts and windows take it.
    Order(Box<SortOrder>),
}

impl Expression {
    /// A function of these arguments, and nothing else about it.
    pub fn call(name: impl Into<String>, arguments: Vec<Expression>) -> Self {
        Self::Function {
            name: name.into(),
            arguments,
            distinct: false,
            filter: None,
            ignore_nulls: None,
            within_group: Vec::new(),
            origin: Origin::UNKNOWN,
        }
    }

    pub fn cast(child: Expression, to: DataType, mode: CastMode) -> Self {
        Self::Cast { child: Box::new(child), to, mode, origin: Origin::UNKNOWN }
    }

    pub fn column(name: impl Into<String>) -> Self {
        Self::Column { parts: vec![name.into()], plan_id: None }
    }
}

/// What a cast does with a value that does not fit. `Session` is what `spark.sql.ansi.enabled` says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CastMode {
    Session,
    Legacy,
    Ansi,
    Try,
}

#[derive(Debug, Clone, PartialEq)]
pub enum SubqueryKind {
    Scalar,
    Exists,
    /// `(a, b) IN (SELECT …)`.
    In(Vec<Expression>),
    /// `f(TABLE(t) PARTITION BY k)`.
    Table(TableArgument),
}

/// How a table function is to get the rows of a table.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TableArgument {
    pub is_one_partition: bool,
    pub partition_by: Vec<Expression>,
    pub order_by: Vec<SortOrder>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct SortOrder {
    pub child: Expression,
    pub descending: bool,
    /// Without a word NULLs are first ascending and last descending.
    pub nulls_first: Option<bool>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Frame {
    pub unit: FrameUnit,
    pub lower: FrameBound,
    pub upper: FrameBound,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FrameUnit {
    Rows,
    Range,
}

/// Offsets are signed: before the row below zero, behind it above.
#[derive(Debug, Clone, PartialEq)]
pub enum FrameBound {
    Unbounded,
    CurrentRow,
    Offset(Box<Expression>),
}
