//! References to SQL variables, and calls of SQL functions, whose bodies are inlined.

use super::{GENERATED_NAME, Names, Value, null, text};
use crate::faults::{Fault, Result, quoted};
use crate::lower::{has, has_subquery, is_aggregate, is_window};
use crate::resolve::Resolver;
use crate::rows::Rows;
use crate::scope::{Column, Scope, same_name};
use crate::{SqlFunction, Variable};
use datafusion::common::tree_node::TreeNode;
use datafusion::logical_expr::{Expr, LogicalPlan};
use firesteel_spark_functions::{self as functions, Position, Typed};
use firesteel_spark_tree::{
    CatalogCommand, Condition, DataType, Expression, Field, Node, Relation, SubqueryKind,
};
use std::sync::Arc;

impl Resolver<'_> {
    /// What a name means that is no column's.
    pub(super) fn variable(&self, parts: &[String]) -> Result<Option<Value>> {
        let Some((variable, used)) = self.catalog.variable(parts) else { return Ok(None) };
        let Variable { name, text: shown, mut value, in_subquery } = variable;
        if let Some(expr) = in_subquery.filter(|_| !self.outer.is_empty()) {
            if has(&expr, |part| is_aggregate(part) || is_window(part)) {
                let what = "an aggregate or a window as the argument of a SQL function with a subquery";
                return Err(Condition::unsupported(what)
                    .instead("a subquery that makes a column of it first")
                    .into());
            }
            value.expr = expr;
        }
        let mut value = Value { text: shown, ..Value::named(value, &name) };
        for field in &parts[used..] {
            value = Value {
                name: Some(field.clone()),
                ..self.extract(value, Value::new(text(field), field.clone()))?
            };
        }
        Ok(Some(value))
    }

    /// The value of a call that names a SQL function, or a built-in one with a qualifier. `None` for all other calls.
    pub(super) fn sql_call(
        &mut self,
        call: &Expression,
        is_windowed: bool,
        names: Names<'_>,
    ) -> Result<Option<Value>> {
        let Expression::Function { name, arguments, distinct, filter, ignore_nulls, within_group, .. } = call
        else {
            return Ok(None);
        };
        if functions::kind(name).is_some() {
            return Ok(None);
        }
        let Some(function) = self.catalog.sql_function(name)? else { return Ok(None) };
        if function.is_table {
            let message = format!("`{name}` returns a table; call it behind FROM");
            return Err(
                Fault::new("NOT_A_SCALAR_FUNCTION", "42887", message).with("functionName", quoted([name]))
            );
        }
        if is_windowed || *distinct || filter.is_some() || ignore_nulls.is_some() || !within_group.is_empty()
        {
            let message =
                format!("`{name}` is no aggregate: it takes no DISTINCT, FILTER, IGNORE NULLS or OVER");
            return Err(Fault::new("INVALID_SQL_SYNTAX.FUNCTION_WITH_UNSUPPORTED_SYNTAX", "42000", message));
        }
        let given = self.bind_arguments(&function, arguments, names)?;
        // The body's own lambdas would capture the variables.
        if given
            .iter()
            .flatten()
            .any(|value| has(&value.typed.expr, |part| matches!(part, Expr::LambdaVariable(_))))
        {
            let message = format!(
                "the SQL function `{name}` cannot take the parameter of a lambda; write its expression in the lambda"
            );
            return Err(Fault::new("UNSUPPORTED_FEATURE.LAMBDA_FUNCTION_WITH_SQL_UDF", "0A000", message));
        }
        let texts: Vec<&str> = given.iter().flatten().map(|value| value.text.as_str()).collect();
        let shown = format!("{}({})", function.full_name, texts.join(", "));
        Ok(Some(Value::new(self.scalar_body(&function, given, names.scope)?, shown)))
    }

    /// `None` if there is no SQL function of this name.
    pub fn sql_table_call(&mut self, name: &str, arguments: &[Expression]) -> Result<Option<Rows>> {
        if name.eq_ignore_ascii_case("range") || functions::kind(name) == Some(functions::Kind::Generator) {
            return Ok(None);
        }
        if name.eq_ignore_ascii_case("sql_keywords") && arguments.is_empty() {
            let question =
                Node::Catalog { command: CatalogCommand::SqlKeywords, arguments: Default::default() };
            return self.relation(&question.into()).map(Some);
        }
        let Some(function) = self.catalog.sql_function(name)? else { return Ok(None) };
        if !function.is_table {
            let message = format!("`{name}` returns a value, not a table; call it behind SELECT");
            return Err(
                Fault::new("NOT_A_TABLE_FUNCTION", "42887", message).with("functionName", quoted([name]))
            );
        }
        let given = self.bind_arguments(&function, arguments, Names::of(&Scope::default()))?;
        let mut rows = self.table_body(&function, given)?;
        rows.scope.close();
        rows.scope.change(|column| column.qualifiers = vec![function.name.clone()]);
        rows.anew().map(Some)
    }

    /// The arguments in the order of the parameters; `None` where the default counts.
    fn bind_arguments(
        &mut self,
        function: &SqlFunction,
        arguments: &[Expression],
        names: Names<'_>,
    ) -> Result<Vec<Option<Value>>> {
        let routine = quoted([&function.name]);
        let wrong = |name: &str, state, why: String| {
            Fault::new(name, state, format!("in the call of {routine}, {why}"))
                .with("routineName", routine.clone())
        };
        let is_named = |argument: &Expression| matches!(argument, Expression::NamedArgument { .. });
        let (positional, named) =
            arguments.split_at(arguments.iter().position(is_named).unwrap_or(arguments.len()));
        let mut given: Vec<_> = self.arguments(positional, names)?.into_iter().map(Some).collect();
        let (count, most) = (given.len(), function.parameters.len());
        let wrong_count = || {
            wrong(
                "WRONG_NUM_ARGS.WITHOUT_SUGGESTION",
                "42605",
                format!("there are {count} arguments for {most} parameters"),
            )
        };
        if count > most {
            return Err(wrong_count());
        }
        given.resize(most, None);
        for argument in named {
            let Expression::NamedArgument { name, value } = argument else {
                return Err(wrong(
                    "UNEXPECTED_POSITIONAL_ARGUMENT",
                    "4274K",
                    "an argument without a name follows one with a name".to_owned(),
                ));
            };
            let at =
                function.parameters.iter().position(|(field, _)| same_name(&field.name, name, self.session));
            let at = at.ok_or_else(|| {
                wrong("UNRECOGNIZED_PARAMETER_NAME", "4274K", format!("`{name}` names no parameter"))
            })?;
            if given[at].replace(self.value(value, names)?).is_some() {
                let kind =
                    if at < count { "BOTH_POSITIONAL_AND_NAMED" } else { "DOUBLE_NAMED_ARGUMENT_REFERENCE" };
                return Err(wrong(
                    &format!("DUPLICATE_ROUTINE_PARAMETER_ASSIGNMENT.{kind}"),
                    "4274K",
                    format!("`{name}` is given twice"),
                ));
            }
        }
        match function
            .parameters
            .iter()
            .zip(&given)
            .find(|((_, default), value)| default.is_none() && value.is_none())
        {
            None => Ok(given),
            Some(_) if named.is_empty() => Err(wrong_count()),
            Some(((field, _), _)) => Err(wrong(
                "REQUIRED_PARAMETER_NOT_FOUND",
                "4274K",
                format!("`{}` has no argument", field.name),
            )),
        }
    }

    /// Runs `resolve` with the names and settings of the function's inside.
    fn in_function<T>(
        &self,
        function: &SqlFunction,
        parameters: Vec<Variable>,
        mut resolve: impl FnMut(&mut Resolver<'_>) -> Result<T>,
    ) -> Result<T> {
        let mut resolved = None;
        self.catalog.in_function(function, parameters, &mut |context, session| {
            resolved = Some(resolve(&mut Resolver::new(context, session))?);
            Ok(())
        })?;
        resolved.ok_or_else(|| Fault::new("INTERNAL_ERROR", "XX000", "a function's body was not resolved"))
    }

    fn parameters(
        &self,
        function: &SqlFunction,
        given: Vec<Option<Value>>,
        caller: &Scope,
    ) -> Result<Vec<Variable>> {
        let parameter = |((field, default), given): (&(Field, Option<Expression>), Option<Value>)| {
            let value = self.in_function(function, Vec::new(), |inside| {
                let value = match (&given, default) {
                    (Some(value), _) => value.typed.clone(),
                    (None, Some(default)) => inside.value(default, Names::of(&Scope::default()))?.typed,
                    (None, None) => null(&field.data_type)?,
                };
                inside.cast(value, &field.clone().with_collation_in_type().data_type)
            })?;
            let in_subquery = Some(super::subqueries::from_outside(value.expr.clone(), caller)?);
            Ok(Variable { name: field.name.clone(), text: field.name.clone(), value, in_subquery })
        };
        function.parameters.iter().zip(given).map(parameter).collect()
    }

    fn scalar_body(
        &self,
        function: &SqlFunction,
        given: Vec<Option<Value>>,
        caller: &Scope,
    ) -> Result<Typed> {
        // The body cannot name the caller's columns, but its subqueries have to know those in the arguments.
        let scope = Scope { dropped: caller.all().cloned().collect(), ..Scope::default() };
        self.in_function(function, self.parameters(function, given, caller)?, |inside| {
            let value = inside.value(without_select(&function.body), Names::of(&scope))?.typed;
            let value = inside.cast(value.clone(), function.returns.as_ref().unwrap_or(&value.data_type))?;
            Ok(Typed { nullable: true, ..value })
        })
    }

    fn table_body(&self, function: &SqlFunction, given: Vec<Option<Value>>) -> Result<Rows> {
        let Expression::Subquery { relation, .. } = &function.body else {
            return Err(Condition::unsupported("a table function without a query").into());
        };
        self.in_function(function, self.parameters(function, given, &Scope::default())?, |inside| {
            // Below a LATERAL the body is a subquery, though it cannot name the columns outside.
            inside.outer.extend(self.outer.first().map(|_| Scope::default()));
            let rows = inside.relation(relation)?;
            let Some(DataType::Struct(fields)) = &function.returns else { return Ok(rows) };
            if fields.len() != rows.scope.columns.len() {
                let message = format!(
                    "`{}` returns {} columns, and its query has {}",
                    function.name,
                    fields.len(),
                    rows.scope.columns.len()
                );
                return Err(Fault::new(
                    "USER_DEFINED_FUNCTIONS.RETURN_COLUMN_COUNT_MISMATCH",
                    "42601",
                    message,
                ));
            }
            let column = |(column, field): (&Arc<Column>, &Field)| {
                let field = field.clone().with_collation_in_type();
                let value = Typed { nullable: true, ..inside.cast(column.typed(), &field.data_type)? };
                Ok(Value { metadata: field.metadata.clone(), ..Value::named(value, &field.name) })
            };
            let values = rows.scope.columns.iter().zip(fields).map(column).collect::<Result<_>>()?;
            inside.project(rows, values)
        })
    }

    pub fn check_function(&self, function: &SqlFunction) -> Result<(DataType, bool)> {
        let defaults = vec![None; function.parameters.len()];
        let invalid = |kind: &str, why: &str| {
            Fault::new(
                &format!("USER_DEFINED_FUNCTIONS.{kind}"),
                "42601",
                format!("`{}` {why}", function.name),
            )
        };
        if function.is_table {
            let rows = self.table_body(function, defaults)?;
            if rows.scope.columns.iter().any(|column| column.metadata.as_deref() == Some(GENERATED_NAME)) {
                return Err(invalid(
                    "SQL_TABLE_UDF_MISSING_COLUMN_NAMES",
                    "has a column without a name; name it with AS",
                ));
            }
            return Ok((DataType::Struct(rows.fields()), !is_random_plan(&rows.plan)));
        }
        let value = self.scalar_body(function, defaults, &Scope::default())?;
        if has(&value.expr, |part| is_aggregate(part) || is_window(part) || matches!(part, Expr::Unnest(_))) {
            return Err(invalid(
                "CANNOT_CONTAIN_COMPLEX_FUNCTIONS",
                "has an aggregate or a window outside a query",
            ));
        }
        Ok((value.data_type, !is_random(&value.expr)))
    }
}

/// `SELECT expression` is that expression, unless it needs rows of its own.
fn without_select(body: &Expression) -> &Expression {
    fn needs_rows(expression: &Expression) -> bool {
        match expression {
            Expression::Function { name, arguments, .. } => {
                functions::kind(name).is_some_and(|kind| kind != functions::Kind::Scalar)
                    || arguments.iter().any(needs_rows)
            }
            Expression::Cast { child, .. }
            | Expression::Alias { child, .. }
            | Expression::Extract { child, .. } => needs_rows(child),
            Expression::Window { .. } => true,
            _ => false,
        }
    }
    if let Expression::Subquery { relation, kind: SubqueryKind::Scalar } = body
        && let Relation { node: Node::Project { input, expressions }, .. } = &**relation
        && let (Node::OneRow, [only]) = (&input.node, expressions.as_slice())
        && !needs_rows(only)
    {
        return only;
    }
    body
}

fn is_random(expr: &Expr) -> bool {
    let is_random_query =
        |part: &Expr| matches!(part, Expr::ScalarSubquery(query) if is_random_plan(&query.subquery));
    expr.is_volatile()
        || has(expr, |part| Position::of(part).is_some())
        || (has_subquery(expr) && has(expr, is_random_query))
}

fn is_random_plan(plan: &LogicalPlan) -> bool {
    plan.exists(|node| Ok(node.expressions().iter().any(is_random))).unwrap_or(true)
}
