//! The columns that `USING` and `NATURAL` merge.
//!
//! `a` is that of the side that has it: the right one's after a RIGHT JOIN, `coalesce(x.a, y.a)` after a FULL JOIN. DataFusion always takes
//! the left one's, and within a subquery it takes an `a` of the query around it, if there is one. Once it has planned, nothing tells `a` from
//! `x.a`. So the statement says which it is before it is planned.

use super::{binary, key, marks, visit};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, ExcludeSelectItem, Expr, Ident, JoinConstraint, JoinOperator, ObjectName, OrderByKind,
    Query, ReplaceSelectElement, ReplaceSelectItem, Select, SelectItem, SelectItemQualifiedWildcardKind,
    SetExpr, TableFactor, TableWithJoins, VisitMut, VisitorMut, WildcardAdditionalOptions,
};
use std::ops::ControlFlow;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0}, which side a merged column comes from is not clear\nhint: write ON x.id = y.id, and coalesce(x.id, y.id) for the column of both"
)]
pub struct UnclearColumn(&'static str);

/// Writes out which columns are meant.
pub fn merge_columns(statement: &mut Statement) -> Result<(), UnclearColumn> {
    match visit(statement, &mut Queries) {
        ControlFlow::Break(error) => Err(error),
        ControlFlow::Continue(()) => Ok(()),
    }
}

struct Queries;

impl VisitorMut for Queries {
    type Break = UnclearColumn;

    /// A SELECT knows nothing of the order that its query asks for.
    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<UnclearColumn> {
        let SetExpr::Select(select) = query.body.as_ref() else { return ControlFlow::Continue(()) };
        let Some(OrderByKind::Expressions(keys)) = query.order_by.as_mut().map(|order| &mut order.kind)
        else {
            return ControlFlow::Continue(());
        };
        let tables = Tables::of(select);
        // A column alone is that of the result.
        let mut keys = keys.iter_mut().filter(|key| !matches!(key.expr, Expr::Identifier(_)));
        keys.try_for_each(|key| write_out(&mut key.expr, &tables))
    }

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<UnclearColumn> {
        let tables = Tables::of(select);
        if tables.0.is_empty() {
            return ControlFlow::Continue(());
        }
        match in_select(select, &tables) {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => ControlFlow::Break(error),
        }
    }
}

/// Whose value a merged column has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Side {
    /// Both have the same.
    Any,
    Left,
    Right,
    Either,
}

#[derive(Debug)]
enum Merged {
    Nothing,
    These(Vec<String>),
    /// All that both sides have.
    Common,
}

#[derive(Debug)]
struct Join {
    table: Option<Ident>,
    side: Side,
    merged: Merged,
}

impl Join {
    fn of(join: &datafusion::sql::sqlparser::ast::Join) -> Self {
        use JoinOperator::{FullOuter, Inner, Join, Left, LeftOuter, Right, RightOuter};
        let (side, constraint) = match &join.join_operator {
            Join(on) | Inner(on) => (Side::Any, Some(on)),
            Left(on) | LeftOuter(on) => (Side::Left, Some(on)),
            Right(on) | RightOuter(on) => (Side::Right, Some(on)),
            FullOuter(on) => (Side::Either, Some(on)),
            _ => (Side::Any, None),
        };
        let merged = match constraint {
            Some(JoinConstraint::Using(names)) => {
                let last = names.iter().filter_map(|name| name.0.last()?.as_ident());
                Merged::These(last.map(key).collect())
            }
            Some(JoinConstraint::Natural) => Merged::Common,
            _ => Merged::Nothing,
        };
        Self { table: name_of(&join.relation), side, merged }
    }

    fn merges(&self, column: &Ident) -> bool {
        match &self.merged {
            Merged::Nothing => false,
            Merged::These(names) => names.contains(&key(column)),
            Merged::Common => true,
        }
    }

    fn merged_names(&self) -> impl Iterator<Item = Ident> {
        let names = match &self.merged {
            Merged::These(names) => names.as_slice(),
            _ => &[],
        };
        names.iter().map(|name| Ident::with_quote('"', name))
    }
}

/// What its columns are qualified with.
fn name_of(table: &TableFactor) -> Option<Ident> {
    match table {
        TableFactor::Table { alias: Some(alias), .. } | TableFactor::Derived { alias: Some(alias), .. } => {
            Some(alias.name.clone())
        }
        TableFactor::Table { name, alias: None, .. } => name.0.last()?.as_ident().cloned(),
        _ => None,
    }
}

/// A table with those that are joined to it.
#[derive(Debug)]
struct Chain {
    first: Option<Ident>,
    joins: Vec<Join>,
}

impl Chain {
    /// `None` where nothing is merged.
    fn of(tables: &TableWithJoins) -> Option<Self> {
        let chain = Self::all(tables);
        let merges = chain.joins.iter().any(|join| !matches!(join.merged, Merged::Nothing));
        merges.then_some(chain)
    }

    fn all(tables: &TableWithJoins) -> Self {
        let joins = tables.joins.iter().map(Join::of).collect();
        let mut chain = Self { first: name_of(&tables.relation), joins };
        // The same table of two schemas.
        let names: Vec<Ident> = chain.names().flatten().cloned().collect();
        let is_one = |name: &Ident| names.iter().filter(|other| key(other) == key(name)).count() == 1;
        chain.first = chain.first.filter(is_one);
        for join in &mut chain.joins {
            join.table = join.table.take().filter(is_one);
        }
        chain
    }

    fn names(&self) -> impl Iterator<Item = Option<&Ident>> {
        std::iter::once(self.first.as_ref()).chain(self.joins.iter().map(|join| join.table.as_ref()))
    }

    /// What the column is after so many joins; `None` if it is not merged, or DataFusion has to find out.
    fn column(&self, column: &Ident, joins: usize) -> Result<Option<Expr>, UnclearColumn> {
        let mut now = None;
        for (nth, join) in self.joins.iter().enumerate().take(joins).filter(|(_, join)| join.merges(column)) {
            let left = now.or_else(|| first_with(self.names().take(nth + 1), column));
            let (Some(left), Some(table)) = (left, &join.table) else {
                return match self.is_first(column, joins) {
                    true => Ok(None),
                    false => Err(UnclearColumn("With a join in brackets or a table without a name")),
                };
            };
            let right = column_of(table, column);
            now = Some(match (join.side, &join.merged) {
                (Side::Any | Side::Left, Merged::Common) => marks::or_else(left, right),
                (Side::Any | Side::Left, _) => left,
                (Side::Right, Merged::Common) => marks::or_else(right, left),
                (Side::Right, _) => right,
                (Side::Either, _) => marks::either(left, right),
            });
        }
        let may_be_an_alias = self.joins.iter().any(|join| matches!(join.merged, Merged::Common));
        Ok(match now {
            Some(now) if may_be_an_alias => Some(marks::or_else(now, Expr::Identifier(column.clone()))),
            now => now,
        })
    }

    /// Whether it is, after so many joins, that of the first table that has it, for which DataFusion takes it.
    fn is_first(&self, column: &Ident, joins: usize) -> bool {
        self.joins
            .iter()
            .take(joins)
            .all(|join| matches!(join.side, Side::Any | Side::Left) || !join.merges(column))
    }

    /// The merged columns that have names here.
    fn merged_names(&self) -> Vec<Ident> {
        let names = self.joins.iter().flat_map(|join| join.merged_names());
        let mut names: Vec<Ident> = names.collect();
        names.sort();
        names.dedup();
        names
    }

    /// `*` table by table, so that a merged column is there once, in its first table's place; `None` where a table has no name, or all that
    /// both have is merged.
    fn all_columns(&self, tables: &TableWithJoins) -> Result<Option<Vec<SelectItem>>, UnclearColumn> {
        let Some(first) = &self.first else { return Ok(None) };
        let mut items = Vec::new();
        for column_name in self.merged_names() {
            if self.is_first(&column_name, self.joins.len()) {
                continue;
            }
            let is_of_first = self.joins.first().is_some_and(|join| join.merges(&column_name));
            let (true, Some(expr)) = (is_of_first, self.column(&column_name, self.joins.len())?) else {
                return Err(UnclearColumn("With * over a RIGHT or FULL JOIN … USING after another join"));
            };
            items.push(Box::new(ReplaceSelectElement { expr, column_name, as_keyword: true }));
        }
        let opt_replace = (!items.is_empty()).then_some(ReplaceSelectItem { items });
        let mut all =
            vec![columns_of(first, WildcardAdditionalOptions { opt_replace, ..Default::default() })];
        for (join, written) in self.joins.iter().zip(&tables.joins) {
            use JoinOperator::{Anti, LeftAnti, LeftSemi, Semi};
            if matches!(written.join_operator, Semi(_) | Anti(_) | LeftSemi(_) | LeftAnti(_)) {
                continue;
            }
            let (Some(table), false) = (&join.table, matches!(join.merged, Merged::Common)) else {
                return Ok(None);
            };
            let merged: Vec<ObjectName> = join.merged_names().map(ObjectName::from).collect();
            let opt_exclude = (!merged.is_empty()).then_some(ExcludeSelectItem::Multiple(merged));
            all.push(columns_of(table, WildcardAdditionalOptions { opt_exclude, ..Default::default() }));
        }
        Ok(Some(all))
    }
}

/// `table.*`
fn columns_of(table: &Ident, options: WildcardAdditionalOptions) -> SelectItem {
    let table = SelectItemQualifiedWildcardKind::ObjectName(ObjectName::from(table.clone()));
    SelectItem::QualifiedWildcard(table, options)
}

fn column_of(table: &Ident, column: &Ident) -> Expr {
    Expr::CompoundIdentifier(vec![table.clone(), column.clone()])
}

/// The column of the first table that has it; `None` if one of them has no name.
fn first_with<'a>(tables: impl Iterator<Item = Option<&'a Ident>>, column: &Ident) -> Option<Expr> {
    let columns = tables.map(|table| Some(column_of(table?, column)));
    let columns: Vec<Expr> = columns.collect::<Option<_>>()?;
    columns.into_iter().rev().reduce(|later, first| marks::or_else(first, later))
}

/// All of a SELECT that merge columns.
#[derive(Debug)]
struct Tables(Vec<Chain>);

impl Tables {
    fn of(select: &Select) -> Self {
        Self(select.from.iter().filter_map(Chain::of).collect())
    }

    fn column(&self, column: &Ident) -> Result<Option<Expr>, UnclearColumn> {
        for chain in &self.0 {
            if let Some(merged) = chain.column(column, chain.joins.len())? {
                return Ok(Some(merged));
            }
        }
        Ok(None)
    }
}

fn in_select(select: &mut Select, tables: &Tables) -> Result<(), UnclearColumn> {
    write_out_wildcards(select)?;
    for item in &mut select.projection {
        match item {
            SelectItem::UnnamedExpr(Expr::Identifier(column)) => {
                if let Some(expr) = tables.column(column)? {
                    *item = SelectItem::ExprWithAlias { expr, alias: column.clone() };
                }
            }
            SelectItem::Wildcard(options) => {
                let replaced = options.opt_replace.get_or_insert(ReplaceSelectItem { items: Vec::new() });
                replace_merged(replaced, tables)?;
                if replaced.items.is_empty() {
                    options.opt_replace = None;
                }
            }
            item => done(write_out(item, tables))?,
        }
    }
    let has_wildcard = select.projection.iter().any(|item| matches!(item, SelectItem::Wildcard(_)));
    for from in &mut select.from {
        merge_again(from, has_wildcard)?;
    }
    done(write_out(&mut select.distinct, tables))?;
    done(write_out(&mut select.selection, tables))?;
    done(write_out(&mut select.group_by, tables))?;
    done(write_out(&mut select.having, tables))?;
    done(write_out(&mut select.named_window, tables))?;
    done(write_out(&mut select.qualify, tables))
}

/// DataFusion has a merged column of the table whose name comes first in the alphabet, though that side of a join may lack it.
fn write_out_wildcards(select: &mut Select) -> Result<(), UnclearColumn> {
    let is_all =
        |item: &SelectItem| matches!(item, SelectItem::Wildcard(options) if *options == Default::default());
    if !select.projection.iter().any(is_all) {
        return Ok(());
    }
    let mut all = Vec::new();
    for tables in &select.from {
        match Chain::all(tables).all_columns(tables)? {
            Some(columns) => all.extend(columns),
            None => return Ok(()),
        }
    }
    let items = std::mem::take(&mut select.projection);
    let items = items.into_iter().map(|item| if is_all(&item) { all.clone() } else { vec![item] });
    select.projection = items.flatten().collect();
    Ok(())
}

/// Says what `*` has for merged columns, where it cannot be written out.
fn replace_merged(replaced: &mut ReplaceSelectItem, tables: &Tables) -> Result<(), UnclearColumn> {
    for chain in &tables.0 {
        let is_unknown = |join: &Join| matches!(join.merged, Merged::Common) && join.side != Side::Any;
        if chain.joins.iter().any(is_unknown) {
            return Err(UnclearColumn("With * over a NATURAL LEFT, RIGHT or FULL JOIN"));
        }
        for column_name in chain.merged_names() {
            let is_there = replaced.items.iter().any(|item| key(&item.column_name) == key(&column_name));
            if let (false, Some(expr)) = (is_there, chain.column(&column_name, chain.joins.len())?) {
                replaced.items.push(Box::new(ReplaceSelectElement { expr, column_name, as_keyword: true }));
            }
        }
    }
    Ok(())
}

/// Lets a join that merges a merged column once more compare with what that is, which `USING` does not see.
fn merge_again(tables: &mut TableWithJoins, has_wildcard: bool) -> Result<(), UnclearColumn> {
    use JoinOperator::{FullOuter, Inner, Join, Left, LeftOuter, Right, RightOuter};
    let Some(chain) = Chain::of(tables) else { return Ok(()) };
    for (nth, join) in tables.joins.iter_mut().enumerate() {
        let (Join(on) | Inner(on) | Left(on) | LeftOuter(on) | Right(on) | RightOuter(on) | FullOuter(on)) =
            &mut join.join_operator
        else {
            continue;
        };
        let JoinConstraint::Using(names) = on else { continue };
        let names: Vec<Ident> = names.iter().filter_map(|name| name.0.last()?.as_ident().cloned()).collect();
        if names.iter().all(|name| chain.is_first(name, nth)) {
            continue;
        }
        if has_wildcard {
            return Err(UnclearColumn("With * over several joins that merge the same column"));
        }
        let mut condition = None;
        for name in &names {
            let left = chain.column(name, nth)?;
            // One that is merged for the first time is that of a table before.
            let left = left.or_else(|| first_with(chain.names().take(nth + 1), name));
            let (Some(left), Some(table)) = (left, name_of(&join.relation)) else {
                return Err(UnclearColumn("With a join in brackets or a table without a name"));
            };
            let equal = binary(left, BinaryOperator::Eq, column_of(&table, name));
            condition = Some(match condition {
                Some(condition) => binary(condition, BinaryOperator::And, equal),
                None => equal,
            });
        }
        *on = condition.map_or(JoinConstraint::None, JoinConstraint::On);
    }
    Ok(())
}

fn done(outcome: ControlFlow<UnclearColumn>) -> Result<(), UnclearColumn> {
    match outcome {
        ControlFlow::Break(error) => Err(error),
        ControlFlow::Continue(()) => Ok(()),
    }
}

fn write_out(part: &mut impl VisitMut, tables: &Tables) -> ControlFlow<UnclearColumn> {
    part.visit(&mut Columns { tables, depth: 0 })
}

/// Replaces columns; those in subqueries unless a table there has them.
struct Columns<'a> {
    tables: &'a Tables,
    depth: usize,
}

impl VisitorMut for Columns<'_> {
    type Break = UnclearColumn;

    fn pre_visit_query(&mut self, _query: &mut Query) -> ControlFlow<UnclearColumn> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _query: &mut Query) -> ControlFlow<UnclearColumn> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<UnclearColumn> {
        let Expr::Identifier(column) = expr else { return ControlFlow::Continue(()) };
        match self.tables.column(column) {
            Ok(Some(merged)) => {
                let column = Expr::Identifier(column.clone());
                *expr = match self.depth {
                    0 => merged,
                    1 => marks::here_or_else(column, merged),
                    // It may be that of a query between.
                    _ => marks::or_else(column, merged),
                };
            }
            Ok(None) => {}
            Err(error) => return ControlFlow::Break(error),
        }
        ControlFlow::Continue(())
    }
}
