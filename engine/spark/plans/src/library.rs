//! What `pyspark.ml` and GraphFrames put into a tree: rows that are resolved, and functions of their own.

use crate::Rows;
use crate::faults::Result;
use crate::resolve::Resolver;
use datafusion::logical_expr::LogicalPlan;
use firesteel_spark_functions::Typed;
use firesteel_spark_tree::{Condition, Expression, Node, Opaque, Relation};

struct Embedded {
    rows: Rows,
    keeps_ids: bool,
}

impl Rows {
    /// The output in any order of rows, which spares a sort.
    pub fn unordered_plan(self) -> std::result::Result<LogicalPlan, Condition> {
        Ok(self.output(&[])?)
    }

    /// The output in the order that the query asks for. Without one, nothing is spent on a repeatable order.
    pub fn plan_as_asked(mut self) -> std::result::Result<LogicalPlan, Condition> {
        self.sort()?;
        self.unordered_plan()
    }

    /// As a leaf that a tree may have many times, like a view.
    pub fn as_table(&self) -> Relation {
        Node::Resolved(Opaque::new(Embedded { rows: self.clone(), keeps_ids: false })).into()
    }

    /// As a leaf that a tree has once. Above it `df.x` still names the columns of the DataFrames below.
    pub fn as_input(&self) -> Relation {
        Node::Resolved(Opaque::new(Embedded { rows: self.clone(), keeps_ids: true })).into()
    }
}

type Build = Box<dyn Fn(Vec<Typed>) -> std::result::Result<Typed, Condition> + Send + Sync>;

/// An expression that `build` makes of the resolved arguments. It is neither an aggregate nor a generator.
pub fn library_function(
    arguments: Vec<Expression>,
    build: impl Fn(Vec<Typed>) -> std::result::Result<Typed, Condition> + Send + Sync + 'static,
) -> Expression {
    Expression::Library { function: Opaque::new::<Build>(Box::new(build)), arguments }
}

pub(crate) fn apply(function: &Opaque, arguments: Vec<Typed>) -> Result<Typed> {
    Ok(function.get::<Build>().ok_or_else(foreign)?(arguments)?)
}

pub(crate) fn embedded(rows: &Opaque) -> Result<Rows> {
    let Embedded { rows, keeps_ids } = rows.get().ok_or_else(foreign)?;
    if *keeps_ids { Ok(rows.clone()) } else { rows.clone().anew() }
}

impl Resolver<'_> {
    #[inline(never)]
    pub(crate) fn library(&mut self, call: &Opaque, inputs: &[Relation]) -> Result<Rows> {
        let inputs = inputs.iter().map(|input| self.relation(input)).collect::<Result<_>>()?;
        Ok(self.catalog.library(call, inputs)?)
    }
}

fn foreign() -> Condition {
    Condition::new("INTERNAL_ERROR", "XX000", "a tree holds a value of an unknown library")
}
