//! `SELECT … GROUP BY … HAVING … ORDER BY …`, and the same of DataFrames.

use super::group::Groups;
use crate::expression::{GENERATED_NAME, Names, Value, ordered, where_true};
use crate::faults::{Fault, Result};
use crate::lower::{has, is_aggregate, replaced};
use crate::nesting::SelectState;
use crate::resolve::{Resolver, is_nondeterministic};
use crate::rows::{Key, Rows};
use crate::scope::{Column, by_id, same_name};
use crate::wide::{FEW, IndexedScope};
use datafusion::logical_expr::Expr;
use firesteel_spark_functions::Order;
use firesteel_spark_tree::{DataType, Expression, Field, GroupKind, Literal, Node, Relation, SortOrder};
use std::sync::Arc;

/// Clauses that are resolved together, because `HAVING` and `ORDER BY` may have aggregates of their own.
pub struct Select<'t> {
    pub input: &'t Relation,
    items: &'t [Expression],
    group: Option<(&'t GroupKind, &'t [Expression])>,
    /// A DataFrame's keys stand before its aggregates.
    shows_keys: bool,
    having: Option<&'t Expression>,
    order: Option<&'t [SortOrder]>,
}

impl<'t> Select<'t> {
    pub fn of(relation: &'t Relation) -> Option<Self> {
        let plain =
            |input, items| Self { input, items, group: None, shows_keys: false, having: None, order: None };
        // A node with a number is a DataFrame of its own, which later steps may name.
        let below = |input: &'t Relation| {
            input.plan_id.is_none().then(|| Self::of(input))?.filter(|select| select.order.is_none())
        };
        match &relation.node {
            Node::Project { input, expressions } => Some(plain(input, expressions)),
            Node::Aggregate { input, kind, grouping, aggregates, select_list, pivot: None } => Some(Self {
                group: Some((kind, grouping)),
                shows_keys: !select_list,
                ..plain(input, aggregates)
            }),
            Node::Having { input, condition } => Some(Self {
                having: Some(condition),
                ..below(input).filter(|select| select.having.is_none())?
            }),
            Node::Sort { input, order, global: true } => {
                let mut input = &**input;
                // A sort leaves nothing of what hints say of partitions.
                while let (Node::Hint { input: inner, .. }, None) = (&input.node, input.plan_id) {
                    input = inner;
                }
                Some(Self { order: Some(order), ..below(input)? })
            }
            _ => None,
        }
    }
}

impl Resolver<'_> {
    pub(super) fn select(&mut self, rows: Rows, select: &Select<'_>) -> Result<Rows> {
        let own = SelectState { subqueries: select.group.map(|_| Vec::new()), outer_values: Vec::new() };
        let around = std::mem::replace(&mut self.nesting.select, own);
        let rows = self.clauses(rows, select);
        self.nesting.select = around;
        rows
    }

    #[inline(never)]
    fn clauses(&mut self, mut rows: Rows, select: &Select<'_>) -> Result<Rows> {
        let index = (select.items.len() > FEW).then(|| IndexedScope::new(&rows.scope));
        let names = Names { index: index.as_ref(), ..Names::of(&rows.scope) };
        let keys = select.group.filter(|_| select.shows_keys).map_or(&[][..], |(_, keys)| keys);
        // `GROUP BY window(…)` makes a column of that name. It stands before the items while they are resolved.
        let is_window = |key: &&Expression| matches!(key, Expression::Function { name, .. } if ["window", "session_window"].contains(&name.to_lowercase().as_str()));
        let window =
            select.group.filter(|_| !select.shows_keys).and_then(|(_, keys)| keys.iter().find(is_window));
        let mut items = Vec::from_iter(window.map(|key| self.value(key, names)).transpose()?);
        let (hidden, mut written) = (items.len(), Vec::new());
        let mut key_count = 0;
        let has_lateral_aliases =
            self.session.conf.flag("spark.sql.lateralColumnAlias.enableImplicitResolution", true);
        let is_piped = matches!(select.group, Some((GroupKind::Piped, _)));
        for (at, item) in keys.iter().chain(select.items).enumerate() {
            let aliases = &items[..if has_lateral_aliases { items.len() } else { hidden }];
            let values = match self
                .ordinal(item, "spark.sql.groupByOrdinal")
                .filter(|_| is_piped && at < keys.len())
            {
                Some(place) => vec![at_place(place, &super::columns::all_of(&rows), "GROUP")?],
                None => self.values(std::slice::from_ref(item), Names { aliases, ..names })?,
            };
            written.extend((values.len() == 1).then_some((item, items.len() - hidden)));
            items.extend(values);
            key_count = if at < keys.len() { items.len() } else { key_count };
        }
        let window = window.map(|key| (key, items.remove(0)));
        let groups = match select.group {
            Some((kind, _)) if select.shows_keys => {
                Some(self.groups(kind, items[..key_count].to_vec(), &items, names)?)
            }
            Some((kind, keys)) => {
                let keys = keys.iter().map(|key| match &window {
                    Some((written, value)) if *written == key => Ok(value.clone()),
                    _ => self.key(key, &items, names),
                });
                let keys = keys.collect::<Result<_>>()?;
                Some(self.groups(kind, keys, &items, names)?)
            }
            None => {
                let outer = self.nesting.select.outer_values.iter().map(|(value, _)| value);
                let mut all = items.iter().map(|item| &item.typed.expr).chain(outer);
                all.any(|expr| has(expr, is_aggregate)).then(Groups::default)
            }
        };
        let having = select.having.map(|condition| self.having(condition, &items, groups.as_ref(), names));
        let mut having = having.transpose()?;
        let sorting = Names { aliases: &items, aliases_first: true, ..names };
        let mut order =
            select.order.map_or(Ok(Vec::new()), |order| self.sort_keys(order, &items, sorting))?;

        let (mut outer_values, ids): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.nesting.select.outer_values).into_iter().unzip();
        if let Some(groups) = groups {
            let keys = order.iter_mut().map(|key| &mut key.value.expr);
            let others = having.iter_mut().chain(keys).chain(&mut outer_values).collect();
            rows = self.group(rows, &groups, &mut items, others)?;
        }
        let outer_values = self.lower(&mut rows, outer_values)?;
        rows.extend(outer_values.into_iter().zip(ids).collect())?;
        if let Some(mut condition) = having {
            // The condition is about the random values that are selected, not about new ones.
            for item in items.iter_mut().filter(|item| is_nondeterministic(&item.typed.expr)) {
                let drawn = item.typed.expr.clone();
                if has(&condition, |part| *part == drawn) {
                    item.typed.expr = by_id(&self.ids(&mut rows, vec![drawn.clone()])?.concat());
                    condition =
                        replaced(vec![condition], &[(drawn, item.typed.expr.clone())])?.swap_remove(0);
                }
            }
            self.filter(&mut rows, condition)?;
        }
        let is_data_frame = select.shows_keys && !is_piped;
        if is_data_frame && !self.session.conf.flag("spark.sql.retainGroupColumns", true) {
            return self.project_sorted(rows, items.split_off(key_count), order);
        }
        let mut rows = self.project_sorted(rows, items, order)?;
        let computed = written.into_iter().map(|(item, at)| match item {
            Expression::Alias { child, .. } => (child.as_ref().clone(), Arc::clone(&rows.scope.columns[at])),
            item => (item.clone(), Arc::clone(&rows.scope.columns[at])),
        });
        rows.scope.computed = computed.collect();
        Ok(rows)
    }

    /// Names mean keys first, then what is selected, then the input's columns.
    fn having(
        &mut self,
        condition: &Expression,
        items: &[Value],
        groups: Option<&Groups>,
        names: Names<'_>,
    ) -> Result<Expr> {
        let hides_input = |item: &Value| {
            let is_other = |column: &Arc<Column>| column.typed().expr != item.typed.expr;
            names
                .scope
                .columns
                .iter()
                .any(|column| same_name(&column.name, item.name(), self.session) && is_other(column))
        };
        let keys = groups.filter(|_| items.iter().any(hides_input)).map_or(&[][..], |groups| &groups.keys);
        let value = self.value(condition, Names { aliases: items, aliases_first: true, keys, ..names })?;
        Ok(where_true(self.cast(value.typed, &DataType::Boolean)?.expr))
    }

    /// The number of `ORDER BY 2` or `GROUP BY 1`, unless the setting makes a constant of it.
    pub(super) fn ordinal(&self, key: &Expression, setting: &str) -> Option<i32> {
        match key {
            Expression::Literal(Literal::Integer(place)) if self.session.conf.flag(setting, true) => {
                Some(*place)
            }
            _ => None,
        }
    }

    /// Whether it is the keyword `ALL`, and no column's name.
    pub(super) fn is_all(&self, key: &Expression, items: &[Value], names: Names<'_>) -> bool {
        let Expression::Column { parts, plan_id: None } = key else { return false };
        matches!(parts.as_slice(), [word] if word.eq_ignore_ascii_case("all"))
            && !items.iter().any(|item| same_name(item.name(), &parts[0], self.session))
            && matches!(names.scope.find(parts, names.with_dropped, self.session), Ok(None))
    }

    /// Makes these the output.
    pub(crate) fn project(&self, rows: Rows, items: Vec<Value>) -> Result<Rows> {
        self.project_sorted(rows, items, Vec::new())
    }

    fn project_sorted(&self, mut rows: Rows, items: Vec<Value>, order: Vec<Order>) -> Result<Rows> {
        let (mut columns, mut exprs, mut ids) = (Vec::with_capacity(items.len()), Vec::new(), Vec::new());
        for item in items {
            let Value { typed, text, name, metadata, column } = item;
            columns.push(column.unwrap_or_else(|| {
                let metadata = if name.is_some() { metadata } else { Some(GENERATED_NAME.to_owned()) };
                let column = Column::new(Field {
                    metadata,
                    ..Field::new(name.unwrap_or(text), typed.data_type, typed.nullable)
                });
                exprs.push(typed.expr);
                ids.push(column.id.clone());
                Arc::new(column)
            }));
        }
        let mut keys = Vec::new();
        for Order { value, descending, nulls_first } in order {
            let key = firesteel_spark_functions::sort_key(&value);
            let id = match (exprs.iter().position(|expr| *expr == key), key) {
                (Some(at), _) => ids[at].clone(),
                (None, Expr::Column(column)) => column.name,
                (None, Expr::Literal(..)) => continue,
                (None, expr) => {
                    exprs.push(expr);
                    ids.push(crate::scope::new_id("key"));
                    ids[ids.len() - 1].clone()
                }
            };
            keys.push(Key { id, descending, nulls_first });
        }
        if exprs.iter().any(|expr| has(expr, is_aggregate)) {
            let message = "an aggregate stands where there are no groups; group the rows, or give it a window with OVER";
            return Err(Fault::new("MISSING_GROUP_BY", "42803", message));
        }
        let exprs = self.lower(&mut rows, exprs)?;
        rows.extend(exprs.into_iter().zip(ids).collect())?;
        rows.scope.show(columns);
        rows.order_by(keys);
        rows.prune()?;
        Ok(rows)
    }

    /// A number is a place among `items`, and `ALL` is each of them.
    fn sort_keys(&mut self, order: &[SortOrder], items: &[Value], names: Names<'_>) -> Result<Vec<Order>> {
        if let [key] = order
            && self.is_all(&key.child, items, names)
        {
            return items.iter().map(|item| ordered(item.typed.clone(), key)).collect();
        }
        let key = |key: &SortOrder| match self.ordinal(&key.child, "spark.sql.orderByOrdinal") {
            Some(place) => ordered(at_place(place, items, "ORDER")?.typed, key),
            None => Ok(self.order(key, names)?.0),
        };
        order.iter().map(key).collect()
    }

    pub(super) fn sort(&mut self, rows: Rows, order: &[SortOrder], global: bool) -> Result<Rows> {
        let items: Vec<Value> = rows.scope.columns.iter().map(Value::of).collect();
        let order = self.sort_keys(order, &items, Names::with_dropped(&rows.scope))?;
        match global {
            true => self.project_sorted(rows, items, order),
            false => self.sort_within(rows, order),
        }
    }

    pub(super) fn count(&mut self, what: &str, count: &Expression) -> Result<usize> {
        let wrong = |kind: &str| {
            let message = format!("the {what} has to be a constant whole number, 0 or more");
            Fault::new(&format!("INVALID_LIMIT_LIKE_EXPRESSION.{kind}"), "42K0E", message).with("name", what)
        };
        usize::try_from(self.whole(count)?.ok_or_else(|| wrong("DATA_TYPE"))?)
            .map_err(|_| wrong("IS_NEGATIVE"))
    }
}

/// `ORDER BY 2`, `GROUP BY 1`
pub fn at_place(place: i32, items: &[Value], clause: &str) -> Result<Value> {
    usize::try_from(place).ok().and_then(|place| items.get(place.checked_sub(1)?)).cloned().ok_or_else(|| {
        let message = format!("{clause} BY {place}: the columns have the numbers 1 to {}", items.len());
        Fault::new(&format!("{clause}_BY_POS_OUT_OF_RANGE"), "42805", message)
            .with("index", place.to_string())
            .with("size", items.len().to_string())
    })
}
