//! `grouping()` and `grouping_id()`, grouping sets as plain keys, and when two keys are the same.

use crate::faults::{Fault, Result};
use crate::lower::{parts, replaced};
use crate::rows::Rows;
use crate::scope::{by_id, new_id};
use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::logical_expr::{BinaryExpr, Expr, Operator, case, cast, lit};
use firesteel_expressions::without_null_guard;
use firesteel_operators::{Expand, Slot};
use std::collections::HashSet;

/// The bits of a BIGINT.
const KEYS_MAX: usize = 64;

/// A form to compare with: `a + (b + 1)` and `(1 + b) + a` have the same one. It is not for evaluation.
pub fn canonical(expr: &Expr) -> Expr {
    let ordered = expr.clone().transform_up(|mut part| {
        if let Some((_, [left, right])) = commutative(&mut part) {
            *right = without_null_guard(left, std::mem::take(right));
        }
        if let Some((kind, _)) = commutative(&mut part) {
            let mut all = operands(part.clone(), &kind);
            all.sort_by_cached_key(Expr::to_string);
            let join = |left, right| {
                let mut both = part.clone();
                if let Some((_, [first, second])) = commutative(&mut both) {
                    (*first, *second) = (left, right);
                }
                both
            };
            part = all.into_iter().reduce(join).unwrap_or_default();
        } else if let Expr::BinaryExpr(both) = &mut part
            && let Some(op) = both.op.swap().filter(|_| both.left.to_string() > both.right.to_string())
        {
            std::mem::swap(&mut both.left, &mut both.right);
            both.op = op;
        }
        Ok(Transformed::yes(part))
    });
    ordered.map_or_else(|_| expr.clone(), |ordered| ordered.data)
}

/// The name and the operands of an operator that is commutative and associative.
fn commutative(expr: &mut Expr) -> Option<(String, [&mut Expr; 2])> {
    use Operator::{And, BitwiseAnd, BitwiseOr, BitwiseXor, Multiply, Or, Plus};
    match expr {
        Expr::BinaryExpr(BinaryExpr {
            left,
            op: op @ (Plus | Multiply | And | Or | BitwiseAnd | BitwiseOr | BitwiseXor),
            right,
        }) => Some((op.to_string(), [left, right])),
        Expr::ScalarFunction(call) if matches!(call.func.name(), "spark_add" | "spark_multiply") => {
            let [.., left, right, overflow_mode] = call.args.as_mut_slice() else { return None };
            Some((format!("{} {overflow_mode}", call.func.name()), [left, right]))
        }
        _ => None,
    }
}

fn operands(mut expr: Expr, kind: &str) -> Vec<Expr> {
    match commutative(&mut expr) {
        Some((own, sides)) if own == kind => {
            sides.into_iter().flat_map(|side| operands(std::mem::take(side), kind)).collect()
        }
        _ => vec![expr],
    }
}

/// The key that the sets name first has the highest bit in DataFusion's number of a set.
fn keys_by_bit(sets: &[Vec<usize>]) -> Vec<usize> {
    let mut seen = HashSet::new();
    sets.iter().flatten().copied().filter(|at| seen.insert(*at)).collect()
}

/// Grouping sets as Spark plans them: rows are copied for each set, and an ordinary aggregate follows.
pub struct ExpandedSets {
    pub keys: Vec<Expr>,
    /// To add above the aggregate: the keys under their own ids, and the number of the set.
    pub outputs: Vec<(Expr, String)>,
}

impl ExpandedSets {
    /// `None` unless there are keys, which all differ and are in a set.
    pub fn of(rows: &mut Rows, ids: &[String], sets: &[Vec<usize>], set_id: &str) -> Result<Option<Self>> {
        let named = keys_by_bit(sets);
        let used: HashSet<_> = named.iter().map(|at| &ids[*at]).collect();
        if used.len() < ids.len() || !(1..=KEYS_MAX).contains(&ids.len()) {
            return Ok(None);
        }

        let slot = |(at, id): (usize, &String)| {
            let with_key = (0..).zip(sets).filter(|(_, set)| set.contains(&at));
            Slot { name: new_id("key"), sources: with_key.map(|(index, _)| (index, id.clone())).collect() }
        };
        let expand = Expand {
            sets: sets.len() as i32,
            set_column: new_id("set"),
            slots: ids.iter().enumerate().map(slot).collect(),
        };

        let mut number = case(by_id(&expand.set_column));
        for (index, set) in (0_i32..).zip(sets) {
            number.when(
                lit(index),
                lit(named.iter().fold(0_u64, |bits, at| bits << 1 | u64::from(!set.contains(at)))),
            );
        }

        let mut keys: Vec<_> = expand.slots.iter().map(|slot| by_id(&slot.name)).collect();
        let mut outputs: Vec<_> = keys.iter().cloned().zip(ids.iter().cloned()).collect();
        keys.push(by_id(&expand.set_column));
        outputs.push((number.otherwise(lit(0_u64))?, set_id.to_owned()));

        rows.step(|plan| expand.above(plan))?;
        Ok(Some(Self { keys, outputs }))
    }
}

/// Rewrites each call of `grouping` into bits of `set_id`, which is DataFusion's number of a row's set.
pub fn with_bits(expr: Expr, keys: &[Expr], set_id: &str, sets: Option<&[Vec<usize>]>) -> Result<Expr> {
    let calls = parts(
        [&expr],
        |part| matches!(part, Expr::AggregateFunction(call) if call.func.name() == "grouping"),
    );
    let mut pairs = Vec::new();
    for written in calls {
        let (Expr::AggregateFunction(call), Some(sets)) = (&written, sets) else {
            let message = "grouping() and grouping_id() need ROLLUP, CUBE or GROUPING SETS";
            return Err(Fault::new("UNSUPPORTED_GROUPING_EXPRESSION", "42K0E", message));
        };
        let asked = if call.params.args.is_empty() { keys } else { &call.params.args };
        if asked.len() > KEYS_MAX {
            let message = format!("grouping_id() has bits for {KEYS_MAX} keys, not for {}", asked.len());
            return Err(Fault::new("GROUPING_SIZE_LIMIT_EXCEEDED", "54000", message));
        }
        // A key that no set has is always left out.
        let named = keys_by_bit(sets);
        let mut bits = lit(0_i64);
        for (shift, key) in asked.iter().rev().enumerate() {
            let Some(at) = keys.iter().position(|known| canonical(known) == canonical(key)) else {
                let condition =
                    if asked.len() == 1 { "GROUPING_COLUMN_MISMATCH" } else { "GROUPING_ID_COLUMN_MISMATCH" };
                return Err(Fault::new(
                    condition,
                    "42803",
                    "grouping() and grouping_id() take keys of GROUP BY only",
                ));
            };
            let bit = match named.iter().rev().position(|known| *known == at) {
                Some(place) => cast((by_id(set_id) >> lit(place as u64)) & lit(1_u64), DataType::Int64),
                None => lit(1_i64),
            };
            bits = if shift == 0 { bit } else { bits | (bit << lit(shift as i64)) };
        }
        pairs.push((written, bits));
    }
    if pairs.is_empty() { Ok(expr) } else { Ok(replaced(vec![expr], &pairs)?.pop().unwrap_or_default()) }
}
