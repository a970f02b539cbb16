//! SQL variables, functions and compound statements.

use crate::{Condition, DataType, Expression, Field, Relation, Statement};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq)]
pub enum VariableStatement {
    /// Has a type, a default or both.
    Declare {
        names: Vec<Vec<String>>,
        data_type: Option<DataType>,
        default: Option<Expression>,
        replace: bool,
    },
    /// The query gives one row, with a column for each name.
    Set {
        names: Vec<Vec<String>>,
        query: Relation,
    },
    Drop {
        name: Vec<String>,
        if_exists: bool,
    },
}

#[derive(Debug, Clone, PartialEq)]
pub struct ExecuteImmediate {
    pub text: Expression,
    pub into: Vec<Vec<String>>,
    pub using: Vec<Expression>,
}

/// A statement that can only be parsed once the session has evaluated an `IDENTIFIER(…)` in it.
#[derive(Debug, Clone, PartialEq)]
pub struct DeferredStatement {
    pub text: String,
    pub named: BTreeMap<String, Expression>,
    pub positional: Vec<Expression>,
    /// The clause's offset in the text, and its argument.
    pub identifier: (usize, Expression),
}

/// `CREATE FUNCTION … RETURN …`
#[derive(Debug, Clone, PartialEq)]
pub struct FunctionDefinition {
    pub name: Vec<String>,
    /// Each may have a default and a comment.
    pub parameters: Vec<Field>,
    pub is_table: bool,
    /// A struct of the columns for a table function. Without it the body decides.
    pub returns: Option<DataType>,
    /// An expression or a query, as it was written.
    pub body: String,
    pub comment: Option<String>,
    pub is_deterministic: Option<bool>,
    /// `READS SQL DATA`, or `CONTAINS SQL`.
    pub reads_data: Option<bool>,
    pub temporary: bool,
    pub replace: bool,
    pub if_not_exists: bool,
}

/// `BEGIN … END`. Labels are in lower case.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Compound {
    pub label: Option<String>,
    /// The names of those that it declares.
    pub conditions: Vec<String>,
    pub handlers: Vec<Handler>,
    pub steps: Vec<ScriptStep>,
}

/// `DECLARE EXIT HANDLER FOR …`
#[derive(Debug, Clone, PartialEq)]
pub struct Handler {
    pub catches: Vec<Catch>,
    pub body: ScriptStep,
}

/// From the most specific to the most general.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Catch {
    Condition(String),
    SqlState(String),
    NotFound,
    SqlException,
}

/// Conditions are queries of one value.
#[derive(Debug, Clone, PartialEq)]
pub enum ScriptStep {
    Statement(Box<Statement>),
    /// A valid statement that is refused. The error is raised when it is reached, where a handler can catch it.
    Refused(Box<Condition>),
    Compound(Compound),
    /// `IF` and `CASE`.
    Branch {
        arms: Vec<(Statement, Vec<ScriptStep>)>,
        otherwise: Vec<ScriptStep>,
    },
    Loop {
        label: Option<String>,
        kind: Box<LoopKind>,
        body: Vec<ScriptStep>,
    },
    Leave(String),
    Iterate(String),
}

#[derive(Debug, Clone, PartialEq)]
pub enum LoopKind {
    Forever,
    While(Statement),
    Until(Statement),
    For { variable: Option<String>, query: Statement },
}
