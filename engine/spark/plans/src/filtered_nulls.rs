//! Which columns a filter has kept from being NULL, as Spark's physical plan knows it. No schema shows that, but without a
//! schema of its own `to_avro` writes such a column as no union.

use crate::rows::Rows;
use crate::scope::{Column, Scope};
use datafusion::logical_expr::{Expr, LogicalPlan};
use firesteel_spark_functions::Session;
use firesteel_spark_tree::{Expression, JoinCondition, JoinKind, Node};
use std::sync::Arc;

/// Spark infers `IS NOT NULL` through these. It does not through all that are NULL for NULL, such as `trim` and `IN`.
const NULL_INTOLERANT: &str = "== = != <> < <= > >= + - * / % div not between like ilike rlike startswith endswith contains \
                               upper lower length substring substr abs negative year month dayofmonth datediff";

/// The ids of such columns above a node. `inputs` has those of its inputs, and `rows` are its output.
pub fn filtered_ids(node: &Node, inputs: &[Vec<String>], rows: &Rows, session: &Session) -> Vec<String> {
    let scope = &rows.scope;
    let of = |at: usize| inputs.get(at).cloned().unwrap_or_default();
    let mut columns = Vec::new();
    let mut ids = match node {
        Node::Filter { condition, .. } => {
            required_by(condition, true, &mut columns);
            of(0)
        }
        Node::Join { kind: JoinKind::Inner | JoinKind::Cross | JoinKind::LeftSemi, condition, .. } => {
            match condition {
                JoinCondition::On(condition) => required_by(condition, true, &mut columns),
                JoinCondition::Using(keys) => {
                    columns.extend(keys.iter().map(|key| (std::slice::from_ref(key), None)))
                }
                JoinCondition::None | JoinCondition::Natural => {}
            }
            [of(0), of(1)].concat()
        }
        Node::Join { kind: JoinKind::Right, .. } => of(1),
        Node::Join { kind: JoinKind::Left | JoinKind::LeftAnti, .. }
        | Node::Project { .. }
        | Node::WithColumns { .. }
        | Node::WithColumnsRenamed { .. }
        | Node::ToDf { .. }
        | Node::Drop { .. }
        | Node::Alias { .. }
        | Node::Hint { .. }
        | Node::Watermark { .. }
        | Node::Sort { .. }
        | Node::Limit { .. }
        | Node::Repartition { .. }
        | Node::RepartitionBy { .. } => of(0),
        _ => Vec::new(),
    };

    // A column under another name has another id.
    if let LogicalPlan::Projection(projection) = &rows.plan {
        for expr in &projection.expr {
            if let Expr::Alias(alias) = expr
                && let Expr::Column(column) = alias.expr.as_ref()
                && ids.contains(&column.name)
                && !ids.contains(&alias.name)
            {
                ids.push(alias.name.clone());
            }
        }
    }

    for (parts, plan_id) in columns {
        let found = match plan_id {
            Some(plan_id) => scope.find_of_frame(plan_id, parts, true, session),
            None => scope.find(parts, true, session),
        };
        let id = found.ok().flatten().map(|(column, _)| column.id.clone());
        ids.extend(id.filter(|id| !ids.contains(id)));
    }
    ids
}

type Reference<'a> = (&'a [String], Option<i64>);

/// The columns that are not NULL wherever the condition has this value.
fn required_by<'a>(condition: &'a Expression, value: bool, found: &mut Vec<Reference<'a>>) {
    // Conditions of thousands of terms are deep.
    let mut open = vec![(condition, Some(value))];
    while let Some((expression, value)) = open.pop() {
        match expression {
            Expression::Column { parts, plan_id } => found.push((parts, *plan_id)),
            Expression::Cast { child, .. }
            | Expression::Extract { child, .. }
            | Expression::Alias { child, .. } => {
                open.push((child, None));
            }
            Expression::Function { name, arguments, .. } => {
                let of_arguments = match (name.to_lowercase().as_str(), value) {
                    ("not" | "!", _) => value.map(|value| !value),
                    ("and", Some(true)) | ("or", Some(false)) => value,
                    ("isnotnull", Some(true)) | ("isnull", Some(false)) => None,
                    ("in", _) if arguments.len() == 2 => None,
                    (name, _) if NULL_INTOLERANT.split(' ').any(|known| known == name) => None,
                    _ => continue,
                };
                open.extend(arguments.iter().map(|argument| (argument, of_arguments)));
            }
            _ => {}
        }
    }
}

impl Scope {
    /// With the filtered columns as not nullable.
    pub fn without_filtered_nulls(&self) -> Self {
        let narrowed = |column: &Arc<Column>| {
            let nullable = column.nullable && !self.filtered.contains(&column.id);
            Arc::new(Column { nullable, ..Column::clone(column) })
        };
        Self { columns: self.columns.iter().map(narrowed).collect(), ..self.clone() }
    }
}
