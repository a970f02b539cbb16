//! Tables that lie in files.

use super::stored;
use firesteel_judge::choices::Choices;
use firesteel_judge::keyed;
use firesteel_judge::tables::{Source, Table, tables};
use std::path::{Path, PathBuf};

#[derive(Debug)]
pub struct World {
    pub tables: Vec<Table>,
    /// With a directory for each table.
    pub dir: PathBuf,
}

/// Which tables a seed makes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Tables {
    /// Four of up to 30 rows, in every format, for all of SQL.
    Small,
    /// Six of up to 18,000 rows that refer to each other, in Parquet of every type and encoding, for the rules.
    Keyed,
    /// Small ones for even seeds, keyed ones for odd seeds.
    Both,
}

/// Enough for groups and partners, few enough for joins without a condition.
const ROWS_MAX: u32 = 30;

impl World {
    /// The tables of a seed; small ones so many times larger than usual.
    pub fn of(seed: u64, which: Tables, copies: u32, dir: &Path) -> Self {
        let choices = &mut Choices::seeded(seed);
        let are_keyed = which == Tables::Keyed || (which == Tables::Both && seed % 2 == 1);
        let tables = if are_keyed { keyed::tables(choices) } else { tables(choices, 4, ROWS_MAX, copies) };
        let world = Self { tables, dir: dir.join(format!("seed-{seed}")) };
        write(std::slice::from_ref(&world));
        world
    }

    /// A view for every table, whatever there was of that name.
    pub fn declarations(&self) -> String {
        let dir = self.dir.display().to_string();
        self.tables.iter().map(|table| table.view(&dir) + ";\n").collect()
    }

    /// The same for DuckDB.
    pub fn duckdb(&self) -> Vec<String> {
        self.tables.iter().flat_map(|table| table.duckdb(&self.dir.display().to_string())).collect()
    }
}

/// Writes the files of all tables.
pub fn write(worlds: &[World]) {
    for world in worlds {
        for table in &world.tables {
            let dir = world.dir.join(&table.name);
            for (name, source) in table.files() {
                let path = dir.join(name);
                std::fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
                match source {
                    Source::Text(text) => std::fs::write(&path, text).expect("a file"),
                    Source::Rows(rows) => stored::write(&path, table, &rows),
                    Source::Parquet(bytes) => std::fs::write(&path, bytes).expect("a file"),
                }
            }
        }
    }
}
