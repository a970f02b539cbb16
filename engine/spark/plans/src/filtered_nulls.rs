//! Which columns a filter has kept from being NULL, as Spark's physical plan knows it. No schema shows that, but without a
//! schema of its own `to_avro` writes such a column as no union.

use crate::faults::Fault;
use crate::rows::Rows;
use crate::scope::{Column, Scope};
use datafusion::common::tree_node::TreeNode;
use datafusion::logical_expr::{Expr, LogicalPlan};
use firesteel_spark_functions::Session;
use firesteel_spark_tree::{Expression, JoinCondition, JoinKind, Node};
use std::sync::Arc;

/// Spark infers `IS NOT NULL` through these. It does not through all that are NULL for NULL, such as `trim` and `IN`.
const NULL_INTOLERANT: &str = "== = != <> < <= > >= + - * / % div not between like ilike rlike startswith endswith contains \
                               upper lower length substring substr abs negative year month dayofmonth datediff";

/// Spark infers nothing through these.
const NULL_TOLERANT: &str = "and or isnull isnotnull <=> equal_null in coalesce nvl ifnull when case if trim";

/// Stands among the ids if Spark may know of further such columns.
pub const IN_DOUBT: &str = "in doubt";

const UNION_PREFIX: &str = "union of ";

/// Stands among the ids for a column that a `to_avro` below has written as nullable.
pub fn union_mark(id: &str) -> String {
    format!("{UNION_PREFIX}{id}")
}

/// Whether Spark may move this node's filter below a `to_avro`, and so write other bytes.
pub fn changes_a_union(node: &Node, scope: &Scope) -> bool {
    let is_filtered = |id: &str| scope.filtered.iter().any(|known| known == id);
    let is_visible = |id: &str| scope.columns.iter().any(|column| column.id == id);
    let mut unions = scope.filtered.iter().filter_map(|mark| mark.strip_prefix(UNION_PREFIX));
    matches!(node, Node::Filter { .. } | Node::Join { .. })
        && unions.any(|id| is_filtered(id) || is_filtered(IN_DOUBT) && is_visible(id))
}

pub fn refusal(way_out: &str) -> Fault {
    let cause = "a filter or join in this query may make Spark write a field as required";
    Fault::new("UNSUPPORTED_FEATURE", "0A000", format!("to_avro has no schema, and {cause}. {way_out}"))
}

/// The ids of such columns above a node. `inputs` has those of its inputs, and `rows` are its output.
pub fn filtered_ids(node: &Node, inputs: &[Vec<String>], rows: &Rows, session: &Session) -> Vec<String> {
    let scope = &rows.scope;
    let of = |at: usize| inputs.get(at).cloned().unwrap_or_default();
    let (mut columns, mut is_sure) = (Vec::new(), true);
    let mut ids = match node {
        Node::Filter { condition, .. } => {
            is_sure = required_by(condition, true, &mut columns);
            of(0)
        }
        Node::Join { kind: JoinKind::Inner | JoinKind::Cross | JoinKind::LeftSemi, condition, .. } => {
            match condition {
                JoinCondition::On(condition) => is_sure = required_by(condition, true, &mut columns),
                JoinCondition::Using(keys) => {
                    columns.extend(keys.iter().map(|key| (std::slice::from_ref(key), None)))
                }
                JoinCondition::Natural => is_sure = false,
                JoinCondition::None => {}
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
        // A view brings its own filters.
        _ if inputs.is_empty() => {
            let filters =
                |part: &LogicalPlan| Ok(matches!(part, LogicalPlan::Filter(_) | LogicalPlan::Join(_)));
            is_sure = !rows.plan.exists(filters).unwrap_or(true);
            Vec::new()
        }
        _ => {
            let is_grouped = matches!(rows.plan, LogicalPlan::Aggregate(_) | LogicalPlan::Distinct(_));
            is_sure = is_grouped || inputs.iter().all(Vec::is_empty);
            Vec::new()
        }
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
            if let Expr::Alias(alias) = expr
                && let Expr::Column(column) = alias.expr.as_ref()
                && !ids.is_empty()
                && ids.contains(&union_mark(&column.name))
                && !ids.contains(&union_mark(&alias.name))
            {
                ids.push(union_mark(&alias.name));
            }
            is_sure &= ids.is_empty()
                || !is_computed(expr)
                || !expr.column_refs().iter().any(|own| ids.contains(&own.name));
        }
    }

    for (parts, plan_id) in columns {
        let found = match plan_id {
            Some(plan_id) => scope.find_of_frame(plan_id, parts, true, session),
            None => scope.find(parts, true, session),
        };
        let id = found.ok().flatten().map(|(column, _)| column.id.clone());
        is_sure = is_sure && !id.as_ref().is_some_and(|id| is_computed_below(&rows.plan, id));
        ids.extend(id.filter(|id| !ids.contains(id)));
    }
    ids.extend((!is_sure && !ids.iter().any(|id| id == IN_DOUBT)).then(|| IN_DOUBT.to_owned()));
    ids
}

fn is_computed(expr: &Expr) -> bool {
    matches!(expr, Expr::Alias(alias) if !matches!(*alias.expr, Expr::Column(_)))
}

/// A filter on such a column may also rule out NULL in those that it is made of. Deep plans are not searched.
fn is_computed_below(mut plan: &LogicalPlan, id: &str) -> bool {
    const STEPS_MAX: usize = 16;
    for _ in 0..STEPS_MAX {
        let makes_it = |expr: &&Expr| matches!(expr, Expr::Alias(alias) if alias.name == id);
        if let LogicalPlan::Projection(projection) = plan
            && let Some(expr) = projection.expr.iter().find(makes_it)
        {
            return is_computed(expr);
        }
        let inputs = plan.inputs();
        match inputs.into_iter().find(|input| input.schema().has_column_with_unqualified_name(id)) {
            Some(input) => plan = input,
            None => return false,
        }
    }
    true
}

type Reference<'a> = (&'a [String], Option<i64>);

/// Finds the columns that are not NULL wherever the condition has this value. Returns whether it knows all its functions.
fn required_by<'a>(condition: &'a Expression, value: bool, found: &mut Vec<Reference<'a>>) -> bool {
    let mut is_sure = true;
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
                    (name, _) => {
                        is_sure &= NULL_TOLERANT.split(' ').any(|known| known == name);
                        continue;
                    }
                };
                open.extend(arguments.iter().map(|argument| (argument, of_arguments)));
            }
            _ => {}
        }
    }
    is_sure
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
