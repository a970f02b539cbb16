//! Names for columns that DataFusion would call the same.
//!
//! It calls a column after its expression, but for casts, brackets and what is in subqueries: `max(n)` and `max(CAST(n AS VARCHAR))` are two
//! columns of one name to it, which it refuses, as it does `SELECT *, n`. A statement that it refuses for that is told apart here and planned
//! again. All others keep their names, which scripts know.

use super::order::{has_column_of_table, select_keys};
use super::{key, marks, take, visit};
use datafusion::common::SchemaError;
use datafusion::common::tree_node::TreeNode;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::LogicalPlan;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{
    ExcludeSelectItem, Expr, Ident, ObjectName, OrderByKind, Query, Select, SelectItem,
    SelectItemQualifiedWildcardKind, VisitMut, VisitorMut, WildcardAdditionalOptions,
};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// Whether a statement was refused because of its columns' names, or will be: groups by `a` and `CAST(a AS …)` are looked at later.
pub fn are_the_same(planned: &Result<LogicalPlan>) -> bool {
    let error = match planned {
        Ok(plan) => return plan.exists(|node| Ok(has_keys_of_one_name(node))).unwrap_or(false),
        Err(error) => error.find_root(),
    };
    match error {
        DataFusionError::SchemaError(error, _) => {
            !matches!(error.as_ref(), SchemaError::FieldNotFound { .. })
        }
        DataFusionError::Plan(text) => text.contains("require unique expression names"),
        _ => false,
    }
}

fn has_keys_of_one_name(node: &LogicalPlan) -> bool {
    let LogicalPlan::Aggregate(aggregate) = node else { return false };
    let mut names = BTreeSet::new();
    !aggregate.group_expr.iter().all(|key| names.insert(key.schema_name().to_string()))
}

pub fn tell_apart(statement: &mut Statement) {
    select_keys(statement, has_column_of_table);
    let _: ControlFlow<()> = visit(statement, &mut Queries);
}

struct Queries;

impl VisitorMut for Queries {
    type Break = ();

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        if let Some(OrderByKind::Expressions(keys)) = query.order_by.as_mut().map(|order| &mut order.kind) {
            name_parts(keys);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        rename_twins(select);
        name_parts(&mut select.distinct);
        name_parts(&mut select.projection);
        name_parts(&mut select.group_by);
        name_parts(&mut select.having);
        name_parts(&mut select.named_window);
        name_parts(&mut select.qualify);
        ControlFlow::Continue(())
    }
}

fn name_parts(clause: &mut impl VisitMut) {
    let _: ControlFlow<()> = clause.visit(&mut Parts { depth: 0 });
}

/// Names the parts of expressions that DataFusion leaves out, but for those in subqueries, which have clauses of their own.
struct Parts {
    depth: usize,
}

impl VisitorMut for Parts {
    type Break = ();

    fn pre_visit_query(&mut self, _query: &mut Query) -> ControlFlow<()> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _query: &mut Query) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        if self.depth > 0 {
            return ControlFlow::Continue(());
        }
        let subquery = match expr {
            Expr::AtTimeZone { timestamp, .. } => {
                // The planner takes an operator there only in brackets, and a name is one.
                **timestamp = Expr::Nested(Box::new(take(timestamp)));
                None
            }
            Expr::Cast { .. } | Expr::Nested(_) => None,
            Expr::Subquery(subquery) | Expr::Exists { subquery, .. } | Expr::InSubquery { subquery, .. } => {
                Some(subquery.to_string())
            }
            Expr::AnyOp { right, .. } | Expr::AllOp { right, .. } => {
                // The planner looks for the subquery itself.
                **right = marks::without_name(take(right));
                Some(right.to_string())
            }
            _ => return ControlFlow::Continue(()),
        };
        *expr = marks::named(take(expr), subquery);
        ControlFlow::Continue(())
    }
}

/// What a column is called, and of which table it is if that is said.
#[derive(Debug, Clone, PartialEq)]
struct Name {
    table: Option<String>,
    column: String,
}

impl Name {
    fn of(expr: &Expr) -> Self {
        match expr {
            Expr::Nested(inner) => Self::of(inner),
            Expr::Identifier(column) => Self { table: None, column: key(column) },
            Expr::CompoundIdentifier(parts) => {
                let mut parts = parts.iter().rev().map(key);
                Self { column: parts.next().unwrap_or_default(), table: parts.next() }
            }
            expr => Self { table: None, column: expr.to_string() },
        }
    }

    fn is_same(&self, other: &Self) -> bool {
        self.column == other.column
            && (self.table.is_none() || other.table.is_none() || self.table == other.table)
    }
}

/// Gives a second column of a name another one.
fn rename_twins(select: &mut Select) {
    let wildcards: Vec<Wildcard> = select.projection.iter().filter_map(Wildcard::of).collect();
    let mut names: Vec<Name> = Vec::new();
    for item in &mut select.projection {
        let (expr, alias) = match item {
            SelectItem::UnnamedExpr(expr) => (expr, None),
            SelectItem::ExprWithAlias { expr, alias } => (expr, Some(key(alias))),
            _ => continue,
        };
        let mut name = match &alias {
            Some(alias) => Name { table: None, column: alias.clone() },
            None => Name::of(expr),
        };
        let is_column = matches!(expr, Expr::Identifier(_) | Expr::CompoundIdentifier(_));
        let may_be_there = wildcards.iter().any(|wildcard| wildcard.may_have(&name));
        let before = names.iter().filter(|other| other.is_same(&name)).count();
        if before > 0 || (alias.is_none() && is_column && may_be_there) {
            let mut number = before + usize::from(may_be_there);
            while names.iter().any(|other| other.column == marks::another(&name.column, number)) {
                number += 1;
            }
            name = Name { table: None, column: marks::another(&name.column, number) };
            let alias = Ident::with_quote('"', name.column.clone());
            *item = SelectItem::ExprWithAlias { expr: take(expr), alias };
        } else if let (Some(alias), true) = (alias, may_be_there) {
            *item = SelectItem::UnnamedExpr(marks::with_free_alias(take(expr), alias));
        }
        names.push(name);
    }
}

/// `*` or `t.*`, with the columns that it leaves out.
struct Wildcard {
    table: Option<String>,
    without: Vec<String>,
}

impl Wildcard {
    fn of(item: &SelectItem) -> Option<Self> {
        let last = |name: &ObjectName| name.0.last().and_then(|part| part.as_ident()).map(key);
        match item {
            SelectItem::Wildcard(options) => Some(Self { table: None, without: left_out(options) }),
            SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(table), options) => {
                Some(Self { table: last(table), without: left_out(options) })
            }
            _ => None,
        }
    }

    fn may_have(&self, name: &Name) -> bool {
        let all = Name { table: self.table.clone(), column: name.column.clone() };
        all.is_same(name) && !self.without.contains(&name.column)
    }
}

fn left_out(options: &WildcardAdditionalOptions) -> Vec<String> {
    let column = |name: &ObjectName| name.0.last().and_then(|part| part.as_ident()).map(key);
    let excluded = match &options.opt_exclude {
        Some(ExcludeSelectItem::Single(name)) => column(name).into_iter().collect(),
        Some(ExcludeSelectItem::Multiple(names)) => names.iter().filter_map(column).collect(),
        None => Vec::new(),
    };
    let except = options.opt_except.iter().flat_map(|except| {
        std::iter::once(&except.first_element).chain(&except.additional_elements).map(key)
    });
    excluded.into_iter().chain(except).collect()
}
