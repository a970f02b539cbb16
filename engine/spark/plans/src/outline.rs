//! A query's names and types without its plan: enough to analyse the steps above it, in a time that does not depend on its depth.

use crate::faults::Fault;
use crate::observe::Observed;
use crate::resolve::Resolved;
use crate::rows::Rows;
use crate::scope::{Column, find_in, new_id};
use datafusion::common::{DFSchema, DFSchemaRef};
use datafusion::logical_expr::{EmptyRelation, LogicalPlan};
use firesteel_spark_functions::Session;
use firesteel_spark_tree::Condition;
use std::collections::HashMap;
use std::sync::Arc;

impl Resolved {
    /// The same columns over an empty relation. Its plan must never run.
    #[must_use]
    pub fn outline(&self) -> Self {
        // It has the columns that a step after `distinct()` may name.
        let widest = self.rows.before_distinct.as_deref().unwrap_or(&self.rows);
        let mut scope = self.rows.scope.clone();
        scope.dropped.clone_from(&widest.scope.dropped);
        let rows = Rows { scope, stream: self.rows.stream, ..empty(Arc::clone(widest.plan.schema())) };
        let observed = self
            .observed
            .iter()
            .map(|observed| Observed { metrics: observed.metrics.outline(), ..observed.clone() });
        Self { observed: observed.collect(), ..rows.into() }
    }

    /// The numbers of the DataFrames from which this column has come unchanged, the nearest first.
    pub fn frames_with(&self, parts: &[String], session: &Session) -> Vec<i64> {
        let id = |columns: &[Arc<Column>]| Some(find_in(columns, parts, session).ok()??.0.id.clone());
        let Some(own) = id(&self.rows.scope.columns) else { return Vec::new() };
        let frames = self.rows.scope.frames.iter().rev();
        frames.filter(|frame| id(&frame.columns).as_ref() == Some(&own)).map(|frame| frame.plan_id).collect()
    }

    /// An outline with new column ids, so that it can be joined with one that has the same ancestors.
    pub fn with_new_ids(self) -> Result<Self, Condition> {
        let mut ids = HashMap::<String, String>::new();
        let mut renew_id = |id: &String| ids.entry(id.clone()).or_insert_with(|| new_id(id)).clone();
        let old = self.rows.plan.schema();
        let fields =
            old.fields().iter().map(|field| field.as_ref().clone().with_name(renew_id(field.name())));
        let schema = DFSchema::from_unqualified_fields(fields.collect(), old.metadata().clone());

        // Frames share their columns, and their copies do, too.
        let mut copies = HashMap::<*const Column, Arc<Column>>::new();
        let mut renew = |column: &Arc<Column>| {
            let copy = || Arc::new(Column { id: renew_id(&column.id), ..Column::clone(column) });
            Arc::clone(copies.entry(Arc::as_ptr(column)).or_insert_with(copy))
        };
        let mut scope = self.rows.scope.clone();
        for frame in &mut scope.frames {
            frame.columns = frame.columns.iter().map(&mut renew).collect();
            frame.hidden = frame.hidden.iter().map(&mut renew).collect();
        }
        scope.computed.iter_mut().for_each(|(_, column)| *column = renew(column));
        scope.change(|column| column.id = renew_id(&column.id));
        Ok(Self {
            rows: Rows { scope, stream: self.rows.stream, ..empty(Arc::new(schema.map_err(Fault::from)?)) },
            ..self
        })
    }
}

fn empty(schema: DFSchemaRef) -> Rows {
    Rows::new(LogicalPlan::EmptyRelation(EmptyRelation { produce_one_row: false, schema }), Vec::new())
}
