//! Which rows a statement changes. Several queries ask, and have to get the same answer.

use super::rewrite::Rewrite;
use super::trees::{TRUE, call, filter, is_not_true, join, named, project};
use firesteel_spark_files::FILE_NUMBER;
use firesteel_spark_lakes::lake::ROW_INDEX;
use firesteel_spark_session::pinned_rows::RowOrder;
use firesteel_spark_tree::{Condition, Expression, JoinKind, Literal, Node, Relation, SubqueryKind};

const MATCHED_FILE: &str = "file of the match";
const MATCHED_ROW: &str = "row of the match";

/// The condition of a `DELETE` or an `UPDATE`.
pub enum Predicate {
    /// Each query evaluates it.
    Condition(Expression),
    /// The stored positions of the rows for which it held.
    Positions(Relation),
}

impl Predicate {
    pub fn new(rewrite: &mut Rewrite<'_>, mut holds: Expression) -> Result<Self, Condition> {
        let stability = rewrite.check_condition(&rewrite.only(&[])?, &holds)?;
        if !rewrite.stores_positions(stability)? {
            pin_subqueries(rewrite, &mut holds);
            return Ok(Self::Condition(holds));
        }

        let positions = project(filter(rewrite.all()?, holds), position());
        Ok(Self::Positions(rewrite.computed_once(positions, RowOrder::Any)))
    }

    /// A row with its `FILE_NUMBER` for each match in the table.
    pub fn all_matches(&self, rewrite: &Rewrite<'_>) -> Result<Relation, Condition> {
        Ok(match self {
            Self::Condition(_) => self.matches(rewrite.all()?),
            Self::Positions(positions) => {
                project(positions.clone(), vec![named(Expression::column(MATCHED_FILE), FILE_NUMBER)])
            }
        })
    }

    /// Those of the target's rows that change.
    pub fn matches(&self, rows: Relation) -> Relation {
        match self {
            Self::Condition(holds) => filter(rows, holds.clone()),
            Self::Positions(positions) => join(rows, positions.clone(), JoinKind::LeftSemi, &same_position()),
        }
    }

    /// Those of the target's rows that stay as they are.
    pub fn others(&self, rows: Relation) -> Relation {
        match self {
            Self::Condition(holds) => filter(rows, is_not_true(holds.clone())),
            Self::Positions(positions) => join(rows, positions.clone(), JoinKind::LeftAnti, &same_position()),
        }
    }
}

/// Has the uncorrelated subqueries of a condition computed once. It does not reach those in the bodies of SQL functions.
pub fn pin_subqueries(rewrite: &Rewrite<'_>, holds: &mut Expression) {
    let pin_in = |part: &mut Expression| pin_subqueries(rewrite, part);

    match holds {
        Expression::Subquery { relation, kind } => {
            if let SubqueryKind::In(values) = kind {
                values.iter_mut().for_each(pin_in);
            }
            if rewrite.resolves_alone(relation) {
                **relation = rewrite.computed_once(needed_by(kind, relation.as_ref().clone()), RowOrder::Any);
            }
        }
        Expression::Function { arguments, .. }
        | Expression::Python { arguments, .. }
        | Expression::Library { arguments, .. } => arguments.iter_mut().for_each(pin_in),
        Expression::Cast { child, .. }
        | Expression::Alias { child, .. }
        | Expression::NamedArgument { value: child, .. }
        | Expression::Lambda { body: child, .. } => pin_in(child),
        Expression::Extract { child, extraction } => {
            pin_in(child);
            pin_in(extraction);
        }
        Expression::UpdateField { child, value, .. } => {
            pin_in(child);
            value.as_deref_mut().into_iter().for_each(pin_in);
        }
        // These have no parts, or cannot stand in a condition.
        Expression::Literal(_)
        | Expression::Column { .. }
        | Expression::Star { .. }
        | Expression::Regex { .. }
        | Expression::LambdaVariable(_)
        | Expression::Window { .. }
        | Expression::Order(_) => {}
    }
}

/// `EXISTS` needs one row, and none of its values.
fn needed_by(kind: &SubqueryKind, rows: Relation) -> Relation {
    if *kind != SubqueryKind::Exists {
        return rows;
    }

    let input = Box::new(project(rows, vec![named(TRUE, "found")]));
    Node::Limit { input, limit: Expression::Literal(Literal::Integer(1)) }.into()
}

/// Of a row of the target, under names that the target lacks.
pub fn position() -> Vec<Expression> {
    vec![
        named(Expression::column(FILE_NUMBER), MATCHED_FILE),
        named(Expression::column(ROW_INDEX), MATCHED_ROW),
    ]
}

/// Joins the target with rows that have a [`position`].
pub fn same_position() -> Expression {
    let equal = |left: &str, right: &str| call("==", [left, right].map(Expression::column));

    call("and", [equal(FILE_NUMBER, MATCHED_FILE), equal(ROW_INDEX, MATCHED_ROW)])
}
