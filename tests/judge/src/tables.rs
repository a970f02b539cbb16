//! Random tables, and the files that hold them.

use crate::choices::Choices;
use crate::keyed::layout::Layout;
use crate::parquet::COPY_DISTANCE;
use crate::sql::{Sql, sql};
use crate::types::{TYPES, Type};
use std::collections::BTreeMap;
use std::fmt::Write;

/// A cell for each column; `None` is NULL.
pub type Row = Vec<Option<String>>;

#[derive(Debug, Clone, PartialEq)]
pub struct Table {
    pub name: String,
    /// The first one is `id`: in a small table never NULL, never the same twice.
    pub columns: Vec<(&'static str, Type)>,
    pub rows: Vec<Row>,
    pub format: Format,
    /// How many rows there are in each file; what is left over is in the last one.
    pub files: Vec<usize>,
    /// The most rows of a row group (Parquet).
    pub row_group: u32,
    /// Whether `k` stands in the names of directories, as in `k=3/`, and not in the files.
    pub is_partitioned: bool,
    /// Whether the files are sorted by `id`, so that their statistics do not overlap.
    pub is_sorted: bool,
    /// Every row is there so many times, with other numbers and texts.
    pub copies: u32,
    /// Of a keyed table.
    pub layout: Option<Layout>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Parquet,
    Csv,
    Json,
}

/// What a file of a table comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    Text(String),
    Parquet(Vec<u8>),
    /// To be stored as the table's layout says.
    Rows(Vec<Row>),
}

/// A column's name says its type: tables that are joined have many names in common.
fn name(kind: Type) -> &'static str {
    match kind {
        Type::Int => "n",
        Type::Text => "s",
        Type::Bool => "b",
        Type::Double => "x",
        Type::Decimal => "m",
        Type::Date => "d",
        Type::Timestamp => "t",
        Type::Instant => "z",
        Type::List => "l",
    }
}

/// Tables `t0`, `t1`, … of one seed. With `copies`, they are so many times larger than their rows tell.
pub fn tables(choices: &mut Choices, count: usize, rows_max: u32, copies: u32) -> Vec<Table> {
    (0..count).map(|number| table(choices, number, rows_max, copies)).collect()
}

fn table(choices: &mut Choices, number: usize, rows_max: u32, copies: u32) -> Table {
    let format = match copies {
        1 => choices.weighted(&[(6, Format::Parquet), (2, Format::Csv), (2, Format::Json)]),
        _ => Format::Parquet,
    };
    let mut columns = vec![("id", Type::Int), ("k", Type::Int)];
    let fits = |kind: &&Type| **kind != Type::List || format != Format::Csv;
    columns.extend(TYPES.iter().filter(fits).filter(|_| choices.chance(65)).map(|kind| (name(*kind), *kind)));
    // Where most tables are empty, so are most results.
    let sizes: &[(u32, u32)] = if number < 2 { &[(1, 0)] } else { &[(6, 0), (3, 1), (1, 2), (1, 3)] };
    let count = match choices.weighted(sizes) {
        0 => rows_max / 2 + choices.below(rows_max / 2),
        1 => 2 + choices.below(rows_max / 4),
        2 => 1,
        _ => 0,
    };
    let nulls = choices.weighted(&[(4, 15), (3, 0), (1, 50)]);
    let row = |id: u32, choices: &mut Choices| {
        let mut cell = |(name, kind): &(&str, Type)| match *name {
            "id" => Some((id ^ 5).to_string()),
            _ if choices.chance(nulls) => None,
            "k" => Some(choices.below(6).to_string()),
            // An empty field of a CSV file is NULL.
            _ => Some(kind.value(choices)).filter(|text| format != Format::Csv || !text.is_empty()),
        };
        columns.iter().map(&mut cell).collect()
    };
    let mut rows: Vec<Row> = (0..count).map(|id| row(id, choices)).collect();
    let files = match choices.weighted(&[(3, 0), (3, 1), (1, 2)]) {
        0 => vec![],
        // Several, some without rows.
        1 => choices.repeat(75, 5, |choices| choices.below(rows_max / 3 + 1) as usize),
        _ => vec![1; rows.len().min(12)],
    };
    let is_partitioned = copies == 1 && choices.chance(12);
    let is_sorted = copies == 1 && choices.chance(20);
    if is_sorted {
        rows.sort_by_key(|row| row.first().and_then(|id| id.as_deref()?.parse::<u32>().ok()));
    }
    Table {
        name: format!("t{number}"),
        columns,
        rows,
        format,
        files,
        row_group: if copies == 1 { choices.pick(&[1000, 1, 3]) } else { 20_000 },
        is_partitioned,
        is_sorted,
        copies,
        layout: None,
    }
}

impl Table {
    /// The table's files, by name.
    pub fn files(&self) -> Vec<(String, Source)> {
        if !self.is_partitioned {
            return self.files_of(&self.rows, "");
        }
        let at = self.columns.iter().position(|(name, _)| *name == "k").unwrap_or_default();
        let mut partitions: BTreeMap<Option<String>, Vec<Row>> = BTreeMap::new();
        for row in &self.rows {
            let mut row = row.clone();
            partitions.entry(row.remove(at)).or_default().push(row);
        }
        if partitions.is_empty() {
            partitions.insert(Some("0".to_owned()), Vec::new());
        }
        let mut inner = self.clone();
        inner.columns.remove(at);
        let directory =
            |key: &Option<String>| format!("k={}/", key.as_deref().unwrap_or("__HIVE_DEFAULT_PARTITION__"));
        partitions.iter().flat_map(|(key, rows)| inner.files_of(rows, &directory(key))).collect()
    }

    fn files_of(&self, mut rest: &[Row], directory: &str) -> Vec<(String, Source)> {
        let mut files = Vec::new();
        for (number, count) in self.files.iter().chain([&usize::MAX]).enumerate() {
            let (rows, after) = rest.split_at((*count).min(rest.len()));
            rest = after;
            let (extension, source) = match self.format {
                Format::Parquet if self.layout.is_some() => ("parquet", Source::Rows(rows.to_vec())),
                Format::Parquet => ("parquet", Source::Parquet(crate::parquet::file(self, rows))),
                Format::Csv => ("csv", Source::Text(self.csv(rows))),
                Format::Json => ("json", Source::Text(self.json(rows))),
            };
            files.push((format!("{directory}{number}.{extension}"), source));
        }
        files
    }

    /// The rows as a query of DuckDB's.
    fn selection(&self, rows: &[Row]) -> String {
        let columns: Vec<String> = self.columns.iter().map(|(name, _)| (*name).to_owned()).collect();
        let cast = |(name, kind): &(&str, Type)| match kind {
            Type::Int if self.copies > 1 => format!("CAST({name} + {COPY_DISTANCE} * i AS BIGINT) AS {name}"),
            Type::Text if self.copies > 1 => format!("CAST({name} AS VARCHAR) || i AS {name}"),
            _ => format!("CAST({name} AS {}) AS {name}", kind.name().duckdb),
        };
        let casts: Vec<String> = self.columns.iter().map(cast).collect();
        let copies = match self.copies {
            1 => String::new(),
            copies => format!(" CROSS JOIN generate_series(0, {}) g(i)", copies - 1),
        };
        format!(
            "SELECT {} FROM (VALUES {}) v({}){copies}",
            casts.join(", "),
            self.values(rows),
            columns.join(", ")
        )
    }

    fn values(&self, rows: &[Row]) -> String {
        let cell = |(cell, (_, kind)): (&Option<String>, &(&str, Type))| match cell {
            Some(text) => kind.literal(text).duckdb,
            None => "NULL".to_owned(),
        };
        let row = |row: &Row| {
            format!("({})", row.iter().zip(&self.columns).map(cell).collect::<Vec<_>>().join(", "))
        };
        rows.iter().map(row).collect::<Vec<_>>().join(", ")
    }

    fn csv(&self, rows: &[Row]) -> String {
        let mut text = self.columns.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(",") + "\n";
        let cell = |cell: &Option<String>| match cell {
            Some(text) if text.contains([',', '"', '\n']) => format!("\"{}\"", text.replace('"', "\"\"")),
            Some(text) => text.clone(),
            None => String::new(),
        };
        for row in rows {
            let _ = writeln!(text, "{}", row.iter().map(cell).collect::<Vec<_>>().join(","));
        }
        text
    }

    fn json(&self, rows: &[Row]) -> String {
        let cell = |(cell, (name, kind)): (&Option<String>, &(&str, Type))| match (cell, kind) {
            (Some(text), Type::Text | Type::Date | Type::Timestamp | Type::Instant) => {
                format!("\"{name}\": \"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
            }
            (Some(text), _) => format!("\"{name}\": {text}"),
            (None, _) => format!("\"{name}\": null"),
        };
        let row = |row: &Row| {
            format!("{{{}}}\n", row.iter().zip(&self.columns).map(cell).collect::<Vec<_>>().join(", "))
        };
        rows.iter().map(row).collect()
    }

    /// Firesteel's statement that reads the files below `directory`.
    pub fn view(&self, directory: &str) -> String {
        let (format, options) = match self.format {
            Format::Parquet => ("parquet", ""),
            Format::Csv => ("csv", ", header true"),
            Format::Json => ("json", ""),
        };
        // Only Parquet files say what is in them.
        let declared = match self.format {
            Format::Parquet if !self.is_partitioned => String::new(),
            _ => format!(" ({})", self.declaration().firesteel),
        };
        let name = &self.name;
        format!(
            "CREATE OR REPLACE TEMPORARY VIEW {name}{declared} USING {format} OPTIONS (path '{directory}/{name}'{options})"
        )
    }

    fn declaration(&self) -> Sql {
        let column = |(name, kind): &(&str, Type)| sql("{} {}", &[name.into(), kind.name()]);
        Sql::join(&Vec::from_iter(self.columns.iter().map(column)), ", ")
    }

    /// DuckDB's statements that make the same table: a small one of its values, a keyed one of the files below `directory`.
    pub fn duckdb(&self, directory: &str) -> Vec<String> {
        if self.layout.is_some() {
            return vec![format!(
                "CREATE OR REPLACE TABLE {0} AS FROM '{directory}/{0}/*.parquet'",
                self.name
            )];
        }
        let mut statements =
            vec![format!("CREATE OR REPLACE TABLE {} ({})", self.name, self.declaration().duckdb)];
        if !self.rows.is_empty() {
            statements.push(format!("INSERT INTO {} {}", self.name, self.selection(&self.rows)));
        }
        statements
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_is_in_one_file() {
        for seed in 0..200 {
            for table in tables(&mut Choices::seeded(seed), 3, 30, 1) {
                let ids: std::collections::BTreeSet<_> =
                    table.rows.iter().map(|row| row[0].clone()).collect();
                assert_eq!(ids.len(), table.rows.len(), "ids are unique");
                if table.format == Format::Csv {
                    let texts = table.files().into_iter().map(|(_, source)| match source {
                        Source::Text(text) => text.lines().count() - 1,
                        other => panic!("{other:?}"),
                    });
                    assert_eq!(texts.sum::<usize>(), table.rows.len());
                }
            }
        }
    }
}
