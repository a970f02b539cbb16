//! Builds trees as the DataFrame API does.

use crate::faults::{Result, invalid};
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::{
    CastMode, DataType, Expression, Field, GroupKind, JoinCondition, JoinKind, Literal, Node, Relation,
    SetOperator, SortOrder,
};

pub(crate) fn col(name: impl Into<String>) -> Expression {
    Expression::column(name)
}

pub(crate) fn call<const N: usize>(name: &str, arguments: [Expression; N]) -> Expression {
    Expression::call(name, arguments.into())
}

pub(crate) fn text(value: impl Into<String>) -> Expression {
    Expression::Literal(Literal::String(value.into()))
}

pub(crate) fn int(value: i32) -> Expression {
    Expression::Literal(Literal::Integer(value))
}

pub(crate) fn number(value: f64) -> Expression {
    Expression::Literal(Literal::Double(value))
}

pub(crate) fn truth(value: bool) -> Expression {
    Expression::Literal(Literal::Boolean(value))
}

pub(crate) fn equal(left: Expression, right: Expression) -> Expression {
    call("==", [left, right])
}

pub(crate) fn not(value: Expression) -> Expression {
    call("not", [value])
}

pub(crate) fn named(child: Expression, name: impl Into<String>) -> Expression {
    Expression::Alias { child: Box::new(child), names: vec![name.into()], metadata: None }
}

pub(crate) fn cast(child: Expression, to: &DataType) -> Expression {
    Expression::cast(child, to.clone(), CastMode::Session)
}

pub(crate) fn attribute(of: Expression, name: &str) -> Expression {
    Expression::Extract { child: Box::new(of), extraction: Box::new(text(name)) }
}

pub(crate) fn star() -> Expression {
    Expression::Star { target: Vec::new(), except: Vec::new(), plan_id: None }
}

pub(crate) fn record(fields: impl IntoIterator<Item = (String, Expression)>) -> Expression {
    Expression::call(
        "named_struct",
        fields.into_iter().flat_map(|(name, value)| [text(name), value]).collect(),
    )
}

#[derive(Clone)]
pub(crate) struct Frame(pub Relation);

impl Frame {
    pub fn of(rows: &Rows) -> Self {
        Self(rows.as_table())
    }

    fn then(self, step: impl FnOnce(Box<Relation>) -> Node) -> Self {
        Self(step(Box::new(self.0)).into())
    }

    pub fn select(self, expressions: impl IntoIterator<Item = Expression>) -> Self {
        self.then(|input| Node::Project { input, expressions: expressions.into_iter().collect() })
    }

    pub fn filter(self, condition: Expression) -> Self {
        self.then(|input| Node::Filter { input, condition })
    }

    pub fn renamed(self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.then(|input| Node::ToDf { input, columns: names.into_iter().map(Into::into).collect() })
    }

    pub fn distinct(self) -> Self {
        self.then(Node::Distinct)
    }

    pub fn first(self) -> Self {
        self.then(|input| Node::Limit { input, limit: int(1) })
    }

    pub fn sorted(self, columns: &[&str]) -> Self {
        let order =
            columns.iter().map(|name| SortOrder { child: col(*name), descending: false, nulls_first: None });
        self.then(|input| Node::Sort { input, order: order.collect(), global: true })
    }

    pub fn grouped(self, keys: impl Into<Vec<Expression>>, aggregates: Vec<Expression>) -> Self {
        let (kind, grouping) = (GroupKind::GroupBy, keys.into());
        self.then(|input| Node::Aggregate {
            input,
            kind,
            grouping,
            aggregates,
            select_list: false,
            pivot: None,
        })
    }

    /// On all of `conditions`.
    pub fn join(self, right: Self, kind: JoinKind, conditions: impl IntoIterator<Item = Expression>) -> Self {
        let all = conditions.into_iter().reduce(|all, more| call("and", [all, more]));
        let kind = if all.is_none() && kind == JoinKind::Inner { JoinKind::Cross } else { kind };
        let condition = all.map_or(JoinCondition::None, JoinCondition::On);
        self.then(|left| Node::Join { left, right: Box::new(right.0), kind, condition, lateral: false })
    }

    pub fn union(self, right: Self) -> Self {
        self.united(right, false)
    }

    /// A column that one side lacks is NULL there.
    pub fn union_by_name(self, right: Self) -> Self {
        self.united(right, true)
    }

    fn united(self, right: Self, by_name: bool) -> Self {
        let (right, operator) = (Box::new(right.0), SetOperator::Union);
        self.then(|left| Node::SetOperation {
            left,
            right,
            operator,
            all: true,
            by_name,
            allow_missing: by_name,
        })
    }
}

/// Resolved rows that may stand in a tree many times, each time in another role.
///
/// Joins read plain columns, which the optimizer can prune and estimate; structs are made at the end.
#[derive(Clone)]
pub(crate) struct Table {
    pub rows: Rows,
    pub fields: Vec<Field>,
}

impl Table {
    pub fn new(rows: Rows) -> Self {
        Self { fields: rows.fields(), rows }
    }

    /// For the user's own expressions, in which `df.x` may stand.
    pub fn input(&self) -> Frame {
        Frame(self.rows.as_input())
    }

    pub fn frame(&self) -> Frame {
        Frame::of(&self.rows)
    }

    pub fn position(&self, name: &str) -> Option<usize> {
        self.fields.iter().position(|field| field.name == name)
    }

    fn name_in(role: &str, position: usize) -> String {
        format!("{role}#{position}")
    }

    /// With names that are unique to `role`.
    pub fn playing(&self, role: &str) -> Frame {
        self.frame().renamed(self.names_in(role))
    }

    pub fn names_in(&self, role: &str) -> Vec<String> {
        (0..self.fields.len()).map(|position| Self::name_in(role, position)).collect()
    }

    /// If there is no such column, the resolver says so.
    pub fn column(&self, role: &str, name: &str) -> Expression {
        col(self.position(name).map_or_else(|| name.to_owned(), |position| Self::name_in(role, position)))
    }

    /// Each column's name, and the column in `role`.
    pub fn columns(&self, role: &str) -> impl Iterator<Item = (String, Expression)> + use<> {
        let names: Vec<_> = self.fields.iter().map(|field| field.name.clone()).collect();
        names.into_iter().zip(self.names_in(role).into_iter().map(col))
    }

    pub fn record(&self, role: &str) -> Expression {
        record(self.columns(role))
    }
}

pub(crate) struct Graph {
    pub vertices: Table,
    pub edges: Table,
    pub id: Field,
}

impl Graph {
    pub fn new(vertices: Rows, edges: Rows) -> Result<Self> {
        let (vertices, edges) = (Table::new(vertices), Table::new(edges));
        let find = |table: &Table, what: &str, name: &str| {
            let lacks = || {
                invalid("MISSING_COLUMN", format!("the {what} have no column `{name}`; rename one to that"))
            };
            table.position(name).map(|position| table.fields[position].clone()).ok_or_else(lacks)
        };
        let id = find(&vertices, "vertices", "id")?;
        ["src", "dst"].into_iter().try_for_each(|end| find(&edges, "edges", end).map(drop))?;
        Ok(Self { vertices, edges, id })
    }

    pub fn connected_vertices(&self) -> Frame {
        let ends = named(call("explode", [call("array", [col("src"), col("dst")])]), "#end");
        let ends = self.edges.frame().select([ends]);
        self.vertices.input().join(ends, JoinKind::LeftSemi, [equal(col("id"), col("#end"))])
    }
}
