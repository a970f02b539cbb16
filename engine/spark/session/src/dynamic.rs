//! Statements whose text depends on values: `EXECUTE IMMEDIATE` and `IDENTIFIER(…)`.

use crate::catalog::repeated;
use crate::constants::{literal_of, text_of};
use crate::context::StatementContext;
use firesteel_spark_plans::Evaluation;
use firesteel_spark_sql::{Arguments, parse_statement_with};
use firesteel_spark_tree::{
    CastMode, Condition, DataType, DeferredStatement, ExecuteImmediate, Expression, Node, Relation, Statement,
};

/// Only a statement that executes itself gets there.
const NESTING_MAX: usize = 50;

impl StatementContext<'_> {
    /// The statement that this one stands for, and the context to run it with.
    pub fn prepare(&self, statement: Statement) -> Result<(Self, Statement), Condition> {
        match statement {
            Statement::Deferred(deferred) => self.prepare(self.with_identifiers(deferred)?),
            Statement::ExecuteImmediate(execute) if execute.into.is_empty() => {
                self.dynamic_statement(&execute)
            }
            statement => Ok((self.clone(), statement)),
        }
    }

    /// The query of a stored view, or of `DESCRIBE QUERY`.
    pub fn parse_query(&self, text: &str) -> Result<Relation, Condition> {
        let statement = match parse_statement_with(text, &self.functions.conf.clone().into())? {
            Statement::Deferred(deferred) => self.without_variables().with_identifiers(deferred)?,
            statement => statement,
        };
        rows_of(statement).ok_or_else(|| Condition::unsupported("a view whose text is no query"))
    }

    fn with_identifiers(&self, deferred: DeferredStatement) -> Result<Statement, Condition> {
        let DeferredStatement { text, named, positional, mut identifier } = deferred;
        let mut arguments = Arguments { named, positional, ..self.functions.conf.clone().into() };
        loop {
            arguments.identifiers.insert(identifier.0, self.identifier_text(&identifier.1)?);
            match parse_statement_with(&text, &arguments)? {
                Statement::Deferred(next) => identifier = next.identifier,
                statement => return Ok(statement),
            }
        }
    }

    fn identifier_text(&self, argument: &Expression) -> Result<String, Condition> {
        let wrong = |kind: &str, why: &str| {
            Condition::new(
                format!("NOT_A_CONSTANT_STRING.{kind}"),
                "42601",
                format!("the argument of IDENTIFIER {why}"),
            )
            .with("name", "IDENTIFIER")
        };
        let value = match self.evaluation(argument) {
            Ok(Evaluation::Constants(mut values)) => values.pop(),
            Err(error) if !error.name.starts_with("UNRESOLVED_COLUMN") => return Err(error),
            _ => None,
        };
        match value.ok_or_else(|| wrong("NOT_CONSTANT", "has to be made of constants and variables"))? {
            value if value.data_type != DataType::String => Err(wrong("WRONG_TYPE", "has to be a string")),
            value => text_of(value, &self.functions)?.ok_or_else(|| wrong("NULL", "is NULL")),
        }
    }

    /// `EXECUTE IMMEDIATE … INTO`
    pub fn execute_into(&self, execute: &ExecuteImmediate) -> Result<(), Condition> {
        let (inside, statement) = self.dynamic_statement(execute)?;
        let query = rows_of(statement).ok_or_else(|| {
            Condition::new(
                "INVALID_STATEMENT_FOR_EXECUTE_INTO",
                "07501",
                "EXECUTE IMMEDIATE … INTO needs a query",
            )
            .raised_as("org.apache.spark.sql.AnalysisException")
        })?;
        self.assign(&execute.into, &query, &inside)
    }

    fn dynamic_statement(&self, execute: &ExecuteImmediate) -> Result<(Self, Statement), Condition> {
        let inside = self.with_locals(self.locals.called("EXECUTE IMMEDIATE"));
        if inside.locals.calls.len() > NESTING_MAX {
            let message = format!(
                "EXECUTE IMMEDIATE is nested more than {NESTING_MAX} deep; does the statement execute itself?"
            );
            return Err(Condition::new("NESTED_EXECUTE_IMMEDIATE", "07501", message));
        }
        let text = self.value_of(&execute.text)?;
        if text.data_type != DataType::String {
            let message = format!("EXECUTE IMMEDIATE takes a string, not {}", text.data_type.sql());
            return Err(Condition::new("INVALID_EXPR_TYPE_FOR_QUERY_EXECUTE_IMMEDIATE", "42K09", message));
        }
        let text = text_of(text, &self.functions)?.ok_or_else(|| {
            Condition::new(
                "NULL_QUERY_STRING_EXECUTE_IMMEDIATE",
                "42K09",
                "the text for EXECUTE IMMEDIATE is NULL",
            )
        })?;
        let arguments =
            execute.using.iter().map(|argument| self.argument(argument)).collect::<Result<Vec<_>, _>>()?;
        match self.parse_using(&text, arguments)? {
            Statement::Script(_) => {
                let message = "EXECUTE IMMEDIATE takes one statement, not BEGIN … END";
                Err(Condition::new("SQL_SCRIPT_IN_EXECUTE_IMMEDIATE", "07501", message)
                    .raised_as("org.apache.spark.sql.AnalysisException"))
            }
            statement => inside.prepare(statement),
        }
    }

    /// An item of `USING`: its alias or the variable's name, and its value.
    fn argument(&self, argument: &Expression) -> Result<(Option<String>, Expression), Condition> {
        if self.evaluation(argument)? == Evaluation::Subquery {
            let message = "a parameter cannot be a subquery; put its value into a variable first";
            return Err(Condition::new("UNSUPPORTED_EXPR_FOR_PARAMETER", "42K0E", message));
        }
        let name = match argument {
            Expression::Alias { names, .. } | Expression::Column { parts: names, .. } => {
                names.last().cloned()
            }
            _ => None,
        };
        let value = self.value_of(argument)?;
        let literal = Expression::Literal(literal_of(&value)?);
        let typed = match value.data_type {
            to @ DataType::Collated(_) => Expression::cast(literal, to, CastMode::Ansi),
            _ => literal,
        };
        Ok((name, typed))
    }

    /// The text decides whether the arguments go by position or by name.
    fn parse_using(
        &self,
        text: &str,
        arguments: Vec<(Option<String>, Expression)>,
    ) -> Result<Statement, Condition> {
        let (is_named, is_positional) = firesteel_spark_sql::parameter_kinds(text);
        let names: Vec<String> = arguments.iter().filter_map(|(name, _)| name.clone()).collect();
        if is_named && is_positional {
            let message = "the statement has both ? and :name; use one kind";
            return Err(Condition::new("INVALID_QUERY_MIXED_QUERY_PARAMETERS", "42613", message));
        }
        if is_named && names.len() < arguments.len() {
            let message = "the statement has :name, so each argument needs a name: USING 1 AS name";
            return Err(Condition::new("ALL_PARAMETERS_MUST_BE_NAMED", "07001", message)
                .raised_as("org.apache.spark.sql.AnalysisException"));
        }
        if let Some(name) = repeated(&names).filter(|_| is_named) {
            return Err(Condition::new(
                "EXEC_IMMEDIATE_DUPLICATE_ARGUMENT_ALIASES",
                "42701",
                format!("USING names `{name}` twice"),
            ));
        }
        let positional = arguments.iter().map(|(_, value)| value.clone()).collect();
        let named = arguments.into_iter().filter_map(|(name, value)| Some((name?, value))).collect();
        parse_statement_with(text, &Arguments { named, positional, ..self.functions.conf.clone().into() })
    }
}

/// Statements about the catalog have the form of a query, too.
pub fn rows_of(statement: Statement) -> Option<Relation> {
    match statement {
        Statement::Query(query) if !matches!(query.node, Node::Catalog { .. }) => Some(query),
        _ => None,
    }
}
