//! The last step before physical planning: lazy calls and deep parts become programs, which any operator can evaluate and send.

use crate::folded::{Folded, Stage, fold, fold_deep_parts, is_deep, parameters};
use crate::guards::{Guards, guarded, unless_null};
use crate::lazy::{LazyKind, children, eager_parts};
use crate::nodes::{has, rewrite_expressions};
use crate::program::program_call;
use datafusion::catalog::Session;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, internal_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::{
    BinaryExpr, EmptyRelation, Expr, ExprSchemable, LogicalPlan, Operator, Projection,
};
use datafusion::optimizer::simplify_expressions::SimplifyExpressions;
use datafusion::optimizer::{Optimizer, OptimizerRule};
use datafusion::physical_expr::PhysicalExprRef;
use std::collections::HashSet;
use std::sync::Arc;

/// An extension of a session's configuration: a change of calls that no logical rule may see, because it makes equal ones differ.
#[derive(Debug, Clone, Copy)]
pub struct LastRewrite {
    pub applies: fn(&Expr) -> bool,
    pub rewrite: fn(Expr) -> Expr,
}

/// An optimized plan, as the physical planner has to get it.
pub fn lowered(plan: &LogicalPlan, session: &dyn Session) -> Result<LogicalPlan> {
    let last = session.config().get_extension::<LastRewrite>().as_deref().copied();
    let needs_lowering = |expr: &Expr| {
        is_deep(expr)
            || has(expr, |part| {
                LazyKind::of_call(part).is_some() || Folded::of(part).is_some() || compares_with_a_call(part)
            })
    };

    let plan = plan.clone().transform_up_with_subqueries(|node| {
        let place = match node {
            // Its provider has said what it makes of these filters.
            LogicalPlan::TableScan(_) => return Ok(Transformed::no(node)),
            LogicalPlan::Join(_) => Place::Join,
            _ => Place::Operator,
        };
        // The keys of other operators have to stay equal to each other.
        let last = last.filter(|_| {
            matches!(node, LogicalPlan::Projection(_) | LogicalPlan::Filter(_) | LogicalPlan::Aggregate(_))
        });
        let is_affected =
            |expr: &Expr| needs_lowering(expr) || last.is_some_and(|last| has(expr, last.applies));
        rewrite_expressions(node, is_affected, |expr, schema| {
            Lowering { session, schema, place, last }.lower(expr).map(Transformed::yes)
        })
    })?;
    Ok(plan.data)
}

/// Takes the place of `Session::create_physical_expr`, which would evaluate each operand for all rows.
pub fn physical_expr(session: &dyn Session, expr: Expr, schema: &DFSchema) -> Result<PhysicalExprRef> {
    let expr =
        Lowering { session, schema, place: Place::Operator, last: None }.lower(guarded(expr, schema)?)?;
    session.create_physical_expr(expr, schema)
}

/// Whether it is a comparison that gives NULL for NULL, with something computed on its right.
fn compares_with_a_call(expr: &Expr) -> bool {
    use Operator::{Eq, Gt, GtEq, Lt, LtEq, NotEq};
    matches!(expr, Expr::BinaryExpr(BinaryExpr { op: Eq | NotEq | Lt | LtEq | Gt | GtEq, right, .. })
        if !matches!(**right, Expr::Column(_) | Expr::Literal(..)))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    Operator,
    /// It computes the arguments of a program once for each row of an input, where they need only that input.
    Join,
    /// The body of a program, whose lazy calls need no program of their own.
    Body,
}

struct Lowering<'a> {
    session: &'a dyn Session,
    schema: &'a DFSchema,
    place: Place,
    last: Option<LastRewrite>,
}

impl Lowering<'_> {
    fn lower(&self, expr: Expr) -> Result<Expr> {
        // A join's keys have been found by now. Its other comparisons stay as they are, for the joins by ranges.
        let expr = match self.place {
            Place::Operator => expr.transform_up(|part| self.guard_comparison(part))?.data,
            Place::Join | Place::Body => expr,
        };
        let expr = fold_deep_parts(expr, self.schema, Stage::Optimized)?;
        let expr = match self.place {
            Place::Body => expr,
            Place::Operator | Place::Join => expr.transform_down(|part| self.fold_lazy_call(part))?.data,
        };
        Ok(expr.transform_up(|part| self.compile(part))?.data)
    }

    fn guard_comparison(&self, expr: Expr) -> Result<Transformed<Expr>> {
        match (compares_with_a_call(&expr), expr) {
            (true, Expr::BinaryExpr(mut comparison)) if comparison.left.nullable(self.schema)? => {
                *comparison.right = unless_null(&comparison.left, *comparison.right, self.schema);
                Ok(Transformed::yes(Expr::BinaryExpr(comparison)))
            }
            (_, expr) => Ok(Transformed::no(expr)),
        }
    }

    fn fold_lazy_call(&self, expr: Expr) -> Result<Transformed<Expr>> {
        if LazyKind::of_call(&expr).is_none() {
            return Ok(Transformed::no(expr));
        }

        let mut hoisted = HashSet::new();
        if let Some(first) = children(&expr).first().filter(|_| self.place == Place::Join) {
            hoisted.extend(eager_parts(first).into_iter().filter(|part| !part.is_volatile()).cloned());
        }
        fold(expr, &hoisted, self.schema, Stage::Optimized).map(Transformed::yes)
    }

    fn compile(&self, expr: Expr) -> Result<Transformed<Expr>> {
        if let Some(last) = self.last.filter(|last| (last.applies)(&expr)) {
            return Ok(Transformed::yes((last.rewrite)(expr)));
        }

        let (Some(folded), Expr::ScalarFunction(call)) = (Folded::of(&expr), &expr) else {
            return Ok(Transformed::no(expr));
        };
        let types = call.args.iter().map(|argument| argument.get_type(self.schema));
        let types = types.collect::<Result<Vec<_>>>()?;
        let schema = parameters(&types)?;
        let result = folded.result_for(&types)?;

        let body = match folded.stage {
            Stage::Resolved => self.optimized(folded.body.clone(), &schema)?,
            Stage::Optimized => folded.body.clone(),
        };
        let shown = body.human_display().to_string();
        let body = Lowering { schema: &schema, place: Place::Body, ..*self }.lower(body)?;
        let body = self.session.create_physical_expr(body, &schema)?;

        let is_in_a_body = self.place == Place::Body;
        program_call(&shown, body, schema.inner(), result, call.args.clone(), is_in_a_body)
            .map(Transformed::yes)
    }

    /// A body after the session's analyzer, and those of its optimizer rules that leave it one expression.
    fn optimized(&self, body: Expr, schema: &DFSchema) -> Result<Expr> {
        let state = self.session.as_any().downcast_ref::<SessionState>();
        let state = state.ok_or_else(|| internal_datafusion_err!("this session has no rules"))?;

        let row = EmptyRelation { produce_one_row: true, schema: Arc::new(schema.clone()) };
        let plan = Projection::try_new(vec![body.alias("value")], Arc::new(LogicalPlan::EmptyRelation(row)))?;
        let plan = LogicalPlan::Projection(plan);
        let plan = state.analyzer().execute_and_check(plan, state.config_options(), |_, _| {})?;

        let simplifier = SimplifyExpressions::new();
        let mut rules = state.optimizer().rules.clone();
        rules.retain(|rule| [simplifier.name(), Guards.name()].contains(&rule.name()));
        match Optimizer::with_rules(rules).optimize(plan, state, |_, _| {})? {
            LogicalPlan::Projection(Projection { mut expr, input, .. })
                if expr.len() == 1 && input.inputs().is_empty() =>
            {
                Ok(expr.remove(0).unalias())
            }
            other => internal_err!("a folded expression has become the plan {other}"),
        }
    }
}
