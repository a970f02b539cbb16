//! Runs expressions over a small table, and writes what they give.

use crate::resolve::Names;
use arrow::array::{Array, ArrayRef, AsArray, Float64Array, Int32Array, RecordBatch, StringArray};
use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::{DataFusionError, Result as EngineResult};
use datafusion::logical_expr::utils::{find_aggregate_exprs, find_window_exprs};
use datafusion::logical_expr::{Expr, LogicalPlanBuilder};
use datafusion::physical_plan::collect;
use datafusion::physical_planner::{DefaultPhysicalPlanner, PhysicalPlanner};
use datafusion::prelude::{DataFrame, SessionContext};
use firesteel_spark_functions::{Session, Typed, cast};
use firesteel_spark_sql::parse_expression;
use firesteel_spark_tree::{CastMode, Condition, DataType, Expression};
use std::sync::Arc;

pub fn legacy() -> Session {
    Session { ansi: false, ..Session::default() }
}

/// Cases are an expression in SQL and `type: value; value…`, or `error: CONDITION`.
pub fn check(cases: &[(&str, &str)]) {
    check_with(&Session::default(), cases);
}

pub fn check_with(session: &Session, cases: &[(&str, &str)]) {
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    let wrong = cases.iter().filter_map(|(expression, expected)| {
        let found = match runtime.block_on(one(expression, session)) {
            Ok(found) => found,
            Err(condition) => format!("error: {}", condition.name),
        };
        (found != *expected).then(|| format!("{expression}\n    gives {found}\n    not   {expected}"))
    });
    let wrong: Vec<String> = wrong.collect();
    assert!(wrong.is_empty(), "{} of {}:\n{}", wrong.len(), cases.len(), wrong.join("\n"));
}

async fn one(expression: &str, session: &Session) -> Result<String, Condition> {
    let expression = parse_expression(expression)?;
    let (types, rows) = answer(&[expression], session, table()).await?;
    let cell = |row: &Vec<Option<String>>| row[0].clone().unwrap_or_else(|| "NULL".to_owned());
    Ok(format!("{}: {}", types[0].simple_string(), rows.iter().map(cell).collect::<Vec<_>>().join("; ")))
}

pub type Table = (RecordBatch, Vec<(String, DataType)>);

/// Three rows: `i` is 1, NULL, 3; `d` 1.5, NaN, -0.0; `s` `'a'`, `'b'`, NULL.
fn table() -> Table {
    let columns: Vec<(&str, ArrayRef, DataType)> = vec![
        ("i", Arc::new(Int32Array::from(vec![Some(1), None, Some(3)])), DataType::Integer),
        ("d", Arc::new(Float64Array::from(vec![1.5, f64::NAN, -0.0])), DataType::Double),
        ("s", Arc::new(StringArray::from(vec![Some("a"), Some("b"), None])), DataType::String),
    ];
    let arrays = columns.iter().map(|(name, array, _)| (*name, Arc::clone(array), true));
    let batch = RecordBatch::try_from_iter_with_nullable(arrays).expect("a table");
    (batch, columns.into_iter().map(|(name, _, data_type)| (name.to_owned(), data_type)).collect())
}

pub type Rows = Vec<Vec<Option<String>>>;

/// Types and, as text, rows of some expressions: one row if they mention no column.
pub async fn answer(
    expressions: &[Expression],
    session: &Session,
    (batch, columns): Table,
) -> Result<(Vec<DataType>, Rows), Condition> {
    let typed = |(name, data_type): (String, DataType)| {
        let expr = Expr::Column(Column::from_name(&name));
        (name, Typed { expr, data_type, nullable: true })
    };
    let columns: Vec<(String, Typed)> = columns.into_iter().map(typed).collect();
    let mut names = Names { session, columns: &columns, variables: Vec::new() };
    let (mut types, mut texts) = (Vec::new(), Vec::new());
    for expression in expressions {
        let value = names.resolve(expression)?;
        types.push(value.data_type.clone());
        texts.push(cast(value, &DataType::String, CastMode::Session, session)?.expr);
    }
    let context = SessionContext::new();
    let frame = context.read_batch(batch).map_err(condition)?;
    // Columns without a table's name, as plans have them.
    let plain = columns.iter().map(|(name, column)| column.expr.clone().alias(name)).collect::<Vec<_>>();
    let frame = if plain.is_empty() { frame } else { frame.select(plain).map_err(condition)? };
    let alone = !texts.iter().any(|text| text.any_column_refs()) && find_aggregate_exprs(&texts).is_empty();
    let frame = if alone { frame.limit(0, Some(1)).map_err(condition)? } else { frame };
    let frame = planned(&context, frame, texts).map_err(condition)?;
    let mut rows = Vec::new();
    for batch in run(frame).await.map_err(condition)? {
        let texts = batch
            .columns()
            .iter()
            .map(|column| arrow::compute::cast(column, &arrow::datatypes::DataType::Utf8));
        let texts = texts.collect::<Result<Vec<_>, _>>().expect("text");
        let cell = |text: &ArrayRef, row: usize| {
            text.is_valid(row).then(|| text.as_string::<i32>().value(row).to_owned())
        };
        rows.extend(
            (0..batch.num_rows()).map(|row| texts.iter().map(|text| cell(text, row)).collect::<Vec<_>>()),
        );
    }
    Ok((types, rows))
}

async fn run(frame: DataFrame) -> EngineResult<Vec<RecordBatch>> {
    let (state, plan) = frame.into_parts();
    let plan = firesteel_expressions::lowered(&state.optimize(&plan)?, &state)?;
    collect(DefaultPhysicalPlanner::default().create_physical_plan(&plan, &state).await?, state.task_ctx())
        .await
}

fn condition(error: DataFusionError) -> Condition {
    let text = error.to_string();
    Condition::found_in(&text).unwrap_or_else(|| Condition::new(text, "XX000", ""))
}

/// What a planner does: aggregates come first, then windows, then what is made of them.
fn planned(context: &SessionContext, frame: DataFrame, mut exprs: Vec<Expr>) -> EngineResult<DataFrame> {
    let mut plan = frame.into_unoptimized_plan();
    let aggregates = find_aggregate_exprs(&exprs);
    if !aggregates.is_empty() {
        plan = LogicalPlanBuilder::from(plan).aggregate(Vec::<Expr>::new(), aggregates.clone())?.build()?;
        exprs = replaced(exprs, &aggregates, &plan.schema().columns())?;
    }
    let windows = find_window_exprs(&exprs);
    if !windows.is_empty() {
        let before = plan.schema().fields().len();
        plan = LogicalPlanBuilder::window_plan(plan, windows.clone())?;
        let columns = plan.schema().columns();
        let by_name = |window: &Expr| {
            columns[before..].iter().find(|c| c.name == window.schema_name().to_string()).cloned()
        };
        let places =
            windows.iter().map(|window| by_name(window).expect("a window's column")).collect::<Vec<_>>();
        exprs = replaced(exprs, &windows, &places)?;
    }
    let named = exprs.into_iter().enumerate().map(|(at, expr)| expr.alias(format!("c{at}")));
    let plan = LogicalPlanBuilder::from(plan).project(named.collect::<Vec<_>>())?.build()?;
    Ok(DataFrame::new(context.state(), plan))
}

fn replaced(exprs: Vec<Expr>, known: &[Expr], columns: &[Column]) -> EngineResult<Vec<Expr>> {
    let one = |expr: Expr| {
        let changed = expr.transform_down(|part| {
            Ok(match known.iter().position(|known| *known == part) {
                Some(at) => Transformed::yes(Expr::Column(columns[at].clone())),
                None => Transformed::no(part),
            })
        });
        Ok(changed?.data)
    };
    exprs.into_iter().map(one).collect()
}
