//! Plans for tests of operators. Spark's SQL says what is computed, and a context of the test's own says how.

use arrow::array::RecordBatch;
use arrow::util::display::{ArrayFormatter, FormatOptions};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SessionStateBuilder;
use datafusion::logical_expr::{Join, JoinType, LogicalPlan};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::{DataFrame, SessionContext};
use firesteel_engine::registry::registry;
use firesteel_engine::session::config;
use firesteel_engine::settings::Settings;
use firesteel_engine::spark::one_process;
use firesteel_runtime::plans::physical::LocalPlanner;
use firesteel_sources::PlanTarget;
use firesteel_spark_session::ScriptSession;
use firesteel_spark_tree::Condition;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

/// In a query, it turns the semi and anti joins around: Spark's SQL has no words for those that keep the right side.
const MIRRORED: &str = "/* mirrored */";

#[derive(Clone)]
pub struct Sql {
    context: SessionContext,
    session: ScriptSession,
}

impl Deref for Sql {
    type Target = SessionContext;

    fn deref(&self) -> &SessionContext {
        &self.context
    }
}

impl Sql {
    pub fn of(context: SessionContext) -> Self {
        // Plans are those of large inputs.
        let conf = BTreeMap::from([("spark.sql.files.openCostInBytes".to_owned(), "0".to_owned())]);
        Self { context: with_steps(context), session: one_process::session(conf, 1) }
    }

    /// With all of the engine's rules.
    pub fn of_engine() -> Self {
        let builder = SessionStateBuilder::new().with_default_features();
        let builder = builder.with_config(config(&Settings::default(), 2).unwrap());
        Self::of(registry(&BTreeMap::new()).for_planning(builder, PlanTarget::ThisProcess).build().into())
    }

    /// The same views in another context.
    pub fn with(&self, context: SessionContext) -> Self {
        Self { context: with_steps(context), session: self.session.clone() }
    }

    /// Sets one of DataFusion's options, whose name comes without `datafusion.`.
    pub fn set(&self, option: &str, value: impl ToString) {
        let state = self.context.state_ref();
        state
            .write()
            .config_mut()
            .options_mut()
            .set(&format!("datafusion.{option}"), &value.to_string())
            .unwrap();
    }

    /// Runs statements, with the engine's own rules and operators.
    pub async fn execute(&self, script: impl ToString) -> Result<()> {
        let ran = self
            .session
            .run(script.to_string(), |_, batches| batches.collect::<Result<Vec<_>, _>>().map(drop));
        ran.await.map(drop).map_err(|fault| failed(fault.condition))
    }

    pub async fn create_view(&self, name: &str, rows: DataFrame) {
        self.session.create_view(name.to_owned(), rows.into_unoptimized_plan()).await.unwrap();
    }

    pub async fn sql(&self, query: &str) -> Result<DataFrame> {
        let mut plan = self.session.plan(query.to_owned()).await.map_err(failed)?;
        if query.contains(MIRRORED) {
            plan = plan.transform_up(mirrored)?.data;
        }
        Ok(DataFrame::new(self.context.state(), plan))
    }

    pub async fn plan(&self, query: &str) -> Arc<dyn ExecutionPlan> {
        self.sql(query).await.expect(query).create_physical_plan().await.expect(query)
    }

    pub async fn batches(&self, query: &str) -> Vec<RecordBatch> {
        self.sql(query).await.expect(query).collect().await.expect(query)
    }

    /// The rows, sorted, with commas between values and spaces between rows.
    pub async fn rows(&self, query: &str) -> String {
        let options = FormatOptions::default().with_null("-");
        let mut rows = Vec::new();
        for batch in self.batches(query).await {
            let columns =
                batch.columns().iter().map(|column| ArrayFormatter::try_new(column, &options).unwrap());
            let columns = Vec::from_iter(columns);
            let values = |row| Vec::from_iter(columns.iter().map(|column| column.value(row).to_string()));
            rows.extend((0..batch.num_rows()).map(|row| values(row).join(",")));
        }
        rows.sort();
        rows.join(" ")
    }
}

/// The text of a join, which may also be `RIGHT SEMI` or `RIGHT ANTI`.
pub fn join(left: &str, kind: &str, right: &str) -> String {
    match kind.strip_prefix("RIGHT ") {
        Some(kind) => format!("{right} {MIRRORED} LEFT {kind} JOIN {left}"),
        None => format!("{left} {kind} JOIN {right}"),
    }
}

/// DataFusion's own planner does not know the steps that Spark's plans may have.
fn with_steps(context: SessionContext) -> SessionContext {
    let state = context.state();
    if format!("{:?}", state.query_planner()) != "DefaultQueryPlanner" {
        return context;
    }
    SessionStateBuilder::new_from_existing(state).with_query_planner(Arc::new(LocalPlanner)).build().into()
}

fn mirrored(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    Ok(match plan {
        LogicalPlan::Join(join) if matches!(join.join_type, JoinType::LeftSemi | JoinType::LeftAnti) => {
            let on = join.on.into_iter().map(|(left, right)| (right, left)).collect();
            let join_type = join.join_type.swap();
            Transformed::yes(LogicalPlan::Join(Join {
                left: join.right,
                right: join.left,
                on,
                join_type,
                ..join
            }))
        }
        other => Transformed::no(other),
    })
}

fn failed(condition: Condition) -> DataFusionError {
    DataFusionError::Plan(condition.to_string())
}
