//! Join hints. A DataFrame's stands on its side of the join; one in SQL text stands above the query and names the side.

use crate::faults::Result;
use crate::resolve::Resolver;
use crate::rows::Rows;
use firesteel_operators::{JoinHint, PlansItself};
use firesteel_spark_tree::{Expression, Node, Relation};

/// The last part of a table's name or its alias, and the hint.
pub type NamedHints = Vec<(String, JoinHint)>;

pub fn join_hint(name: &str) -> Option<JoinHint> {
    match name.to_lowercase().as_str() {
        "broadcast" | "broadcastjoin" | "mapjoin" => Some(JoinHint::Broadcast),
        "shuffle_hash" | "merge" | "shuffle_merge" | "mergejoin" => Some(JoinHint::Shuffle),
        _ => None,
    }
}

pub fn with_hint(mut rows: Rows, hint: Option<JoinHint>) -> Result<Rows> {
    if let Some(hint) = hint.filter(|_| rows.takes_any_step()) {
        rows.step(|plan| hint.above(plan))?;
    }
    Ok(rows)
}

/// Those at the top of a query. A sort is resolved together with the query below it.
pub fn named_hints(query: &Relation) -> NamedHints {
    let mut hints = NamedHints::new();
    let mut node = if let Node::Sort { input, .. } = &query.node { &input.node } else { &query.node };

    while let Node::Hint { input, name, parameters } = node {
        for parameter in parameters {
            if let Expression::Column { parts, .. } = parameter {
                hints.extend(parts.last().cloned().zip(join_hint(name)));
            }
        }
        node = &input.node;
    }
    hints
}

impl Resolver<'_> {
    pub(super) fn hint_for(&self, side: &Relation) -> Option<JoinHint> {
        let (Node::Table { name, .. } | Node::Alias { name, .. }) = &side.node else { return None };
        let own = name.last()?;
        let hints = self.nesting.join_hints.iter().filter(|(named, _)| named.eq_ignore_ascii_case(own));
        hints.map(|(_, hint)| *hint).max()
    }
}
