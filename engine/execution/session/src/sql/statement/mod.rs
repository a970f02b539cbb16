//! What a statement says, put so that DataFusion plans what SQL means.

mod aliases;
mod cases;
mod dates;
mod dropped;
mod files;
mod formats;
mod forms;
mod keys;
mod marks;
mod names;
mod order;
mod patterns;
mod rows;
pub mod using;
pub mod wildcards;
mod windows;

use datafusion::common::not_impl_err;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::planner::ExprPlanner;
use datafusion::logical_expr::{CreateView, DdlStatement, LogicalPlan};
use datafusion::sql::parser::{CopyToSource, Statement};
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Expr, Ident, Query, Statement as SqlStatement, TableFactor, VisitMut, VisitorMut,
};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::parser::Parser;
use std::ops::ControlFlow;
use std::sync::Arc;

/// What a session needs for [`logical_plan`].
pub fn with_planners(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    let planners: [Arc<dyn ExprPlanner>; 2] = [Arc::new(marks::Marks), Arc::new(dates::DatesWithHours)];
    builder.expr_planners().get_or_insert_default().extend(planners);
    builder.relation_planners().get_or_insert_default().push(Arc::new(keys::TrueKeys));
    builder
}

/// What a refusal may be for, and how to put the statement then.
type OtherWay = (fn(&Result<LogicalPlan>) -> bool, fn(&mut Statement));

/// The logical plan of a statement.
pub async fn logical_plan(state: &SessionState, mut statement: Statement) -> Result<LogicalPlan> {
    let is_view =
        matches!(&statement, Statement::Statement(sql) if matches!(**sql, SqlStatement::CreateView(_)));
    let definition = is_view.then(|| statement.to_string());
    if matches!(&statement, Statement::Statement(sql) if matches!(**sql, SqlStatement::Merge(_))) {
        return not_impl_err!("MERGE INTO is not supported in this dialect");
    }
    formats::check(state, &statement)?;
    let with_files = files::with_files(state, &mut statement).await?;
    let state = with_files.as_ref().unwrap_or(state);
    let stored = crate::catalog::names::look_up(state, &statement).await?;
    let state = stored.state.as_ref().unwrap_or(state);
    forms::as_known(&mut statement);
    dropped::refuse(state, &mut statement)?;
    using::merge_columns(&mut statement).map_err(|error| DataFusionError::External(Box::new(error)))?;
    patterns::as_known(&mut statement);
    rows::compare_columns(&mut statement, |name| state.aggregate_functions().contains_key(name));
    windows::write_out_names(&mut statement);
    keys::write_out_frames(&mut statement);
    cases::call_deep_ones(&mut statement);
    order::select_keys(&mut statement, order::has_subquery);
    let mut plan = state.statement_to_plan(statement.clone()).await;
    // What was refused for one of these reasons is put another way.
    let ways: [OtherWay; 2] =
        [(aliases::may_be_meant, aliases::write_out), (names::are_the_same, names::tell_apart)];
    for (helps, change) in ways {
        if helps(&plan) {
            change(&mut statement);
            plan = state.statement_to_plan(statement.clone()).await;
        }
    }
    match plan {
        // What others read of it is the user's own text.
        Ok(LogicalPlan::Ddl(DdlStatement::CreateView(view))) => {
            Ok(LogicalPlan::Ddl(DdlStatement::CreateView(CreateView { definition, ..view })))
        }
        plan => plan.map_err(|error| stored.error.unwrap_or(error)),
    }
}

/// Shows a visitor all queries of a statement.
fn visit<V: VisitorMut>(statement: &mut Statement, visitor: &mut V) -> ControlFlow<V::Break> {
    match statement {
        Statement::Statement(statement) => VisitMut::visit(statement, visitor),
        Statement::CopyTo(copy) => match &mut copy.source {
            CopyToSource::Query(query) => VisitMut::visit(query, visitor),
            CopyToSource::Relation(_) => ControlFlow::Continue(()),
        },
        Statement::Explain(explain) => visit(&mut explain.statement, visitor),
        Statement::CreateExternalTable(_) | Statement::Reset(_) => ControlFlow::Continue(()),
    }
}

/// Puts the query into the brackets after FROM of another, which takes its place.
fn wrap(query: &mut Query, around: &str) {
    struct Brackets(Option<Query>);

    impl VisitorMut for Brackets {
        type Break = ();

        fn pre_visit_table_factor(&mut self, table: &mut TableFactor) -> ControlFlow<()> {
            if let (TableFactor::Derived { subquery, .. }, Some(query)) = (table, self.0.take()) {
                **subquery = query;
            }
            ControlFlow::Break(())
        }
    }

    let parser = Parser::new(&GenericDialect).try_with_sql(around);
    if let Ok(around) = parser.and_then(|mut parser| parser.parse_query()) {
        let wrapped = std::mem::replace(query, *around);
        let _: ControlFlow<()> = query.visit(&mut Brackets(Some(wrapped)));
    }
}

fn take(expr: &mut Expr) -> Expr {
    std::mem::replace(expr, Expr::Identifier(Ident::new("")))
}

fn binary(left: Expr, op: BinaryOperator, right: Expr) -> Expr {
    Expr::BinaryOp { left: Box::new(left), op, right: Box::new(right) }
}

/// A name as it is looked up: small letters, unless it is quoted.
fn key(ident: &Ident) -> String {
    match ident.quote_style {
        Some(_) => ident.value.clone(),
        None => ident.value.to_lowercase(),
    }
}
