//! Which rows a `DELETE` or an `UPDATE` changes. Several queries ask, and have to get the same answer.

use super::rewrite::Rewrite;
use super::trees::{call, filter, is_not_true, join, named, project};
use firesteel_spark_files::FILE_NUMBER;
use firesteel_spark_lakes::lake::ROW_INDEX;
use firesteel_spark_tree::{Condition, Expression, JoinKind, Relation};

const MATCHED_FILE: &str = "file of the match";
const MATCHED_ROW: &str = "row of the match";

pub enum Predicate {
    /// Each query evaluates it.
    Condition(Expression),
    /// The stored positions of the rows for which it held. A subquery may give other rows each time: a database changes, and
    /// `LIMIT` and `row_number` choose freely among ties.
    Positions(Relation),
}

impl Predicate {
    pub fn new(rewrite: &mut Rewrite<'_>, mut holds: Expression) -> Result<Self, Condition> {
        rewrite.check_condition(&rewrite.only(&[])?, &holds)?;
        if !rewrite.has_subquery(&holds)? {
            return Ok(Self::Condition(holds));
        }

        if !rewrite.target_files.add_row_index() {
            rewrite.pin_subqueries(&mut holds);
            return Ok(Self::Condition(holds));
        }

        let position = vec![
            named(Expression::column(FILE_NUMBER), MATCHED_FILE),
            named(Expression::column(ROW_INDEX), MATCHED_ROW),
        ];
        let positions = project(filter(rewrite.all()?, holds), position);
        Ok(Self::Positions(rewrite.computed_once(positions)))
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

fn same_position() -> Expression {
    let equal = |left: &str, right: &str| call("==", [left, right].map(Expression::column));

    call("and", [equal(FILE_NUMBER, MATCHED_FILE), equal(ROW_INDEX, MATCHED_ROW)])
}
