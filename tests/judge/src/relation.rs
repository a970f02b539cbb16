//! What a statement under way knows: tables, common table expressions, and the columns that are in scope.

use crate::choices::Choices;
use crate::sql::Sql;
use crate::tables::Table;
use crate::types::Type;

/// Something in a FROM clause.
#[derive(Debug, Clone)]
pub struct Relation {
    pub alias: String,
    pub columns: Vec<(String, Type)>,
    /// Columns that no two rows have the same values in; `None` if rows may be equal.
    pub key: Option<Vec<usize>>,
    /// Whether these columns hold no NULL.
    pub has_solid_key: bool,
    /// How many rows there may be, near enough.
    pub rows: u64,
}

/// A query that can stand in parentheses. Its columns are called `c0`, `c1`, …
#[derive(Debug, Clone)]
pub struct Query {
    pub sql: Sql,
    pub columns: Vec<Type>,
    pub key: Option<Vec<usize>>,
    /// How many rows there may be, near enough.
    pub rows: u64,
}

/// A common table expression.
#[derive(Debug, Clone)]
pub struct Named {
    pub name: String,
    pub query: Query,
}

pub struct Generator<'t> {
    pub choices: Choices,
    pub tables: &'t [Table],
    pub named: Vec<Named>,
    /// The relations of each query that is being written, the innermost last.
    pub scopes: Vec<Vec<Relation>>,
    /// How many times larger tables are than usual. Their numbers and texts are as many times more different.
    pub copies: u64,
    /// Whether it also writes what `rewritten.rs` has.
    pub aims_at_rules: bool,
    aliases: u32,
}

impl<'t> Generator<'t> {
    pub fn new(choices: Choices, tables: &'t [Table]) -> Self {
        let copies = tables.iter().map(|table| u64::from(table.copies)).max().unwrap_or(1);
        Self {
            choices,
            tables,
            named: Vec::new(),
            scopes: Vec::new(),
            copies,
            aims_at_rules: false,
            aliases: 0,
        }
    }

    /// A name that nothing else in the statement has.
    pub fn alias(&mut self) -> String {
        self.aliases += 1;
        format!("r{}", self.aliases)
    }

    pub fn relation(&mut self, query: &Query) -> Relation {
        let columns = query.columns.iter().enumerate().map(|(i, kind)| (format!("c{i}"), *kind)).collect();
        Relation {
            alias: self.alias(),
            columns,
            key: query.key.clone(),
            has_solid_key: false,
            rows: query.rows,
        }
    }

    /// The columns of a type that the innermost query can name.
    pub fn columns(&self, kind: Type) -> Vec<Sql> {
        columns(self.scopes.last().map_or(&[], Vec::as_slice), kind)
    }

    /// What no two rows of the innermost query's FROM clause have in common.
    pub fn key(&self) -> Option<Vec<Sql>> {
        let scope = self.scopes.last()?;
        let mut key = Vec::new();
        for relation in scope {
            key.extend(relation.key.as_ref()?.iter().map(|column| relation.column(*column)));
        }
        Some(key)
    }
}

impl Relation {
    pub fn column(&self, index: usize) -> Sql {
        format!("{}.{}", self.alias, self.columns[index].0).into()
    }
}

pub fn columns(relations: &[Relation], kind: Type) -> Vec<Sql> {
    let of = |relation: &Relation| -> Vec<Sql> {
        let matching = relation.columns.iter().enumerate().filter(|(_, (_, of))| *of == kind);
        matching.map(|(index, _)| relation.column(index)).collect()
    };
    relations.iter().flat_map(of).collect()
}
