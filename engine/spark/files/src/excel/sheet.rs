//! The cells of a sheet that have a value, in memory.

use super::address::cell_name;
use super::refusal;
use super::value::Value;
use datafusion::error::{DataFusionError, Result};

/// With these, a sheet takes half of a small executor's memory at most.
pub const CELLS_MAX: usize = 10_000_000;
const TEXT_MIB_MAX: usize = 256;

#[derive(Debug, Clone, Copy)]
pub struct Cell {
    pub row: u32,
    pub column: u32,
    /// Texts are ranges of the sheet's one string.
    value: Value<(u32, u32)>,
}

pub struct Sheet {
    pub file: String,
    name: String,
    /// Row by row, from the left, once they are [sorted](Self::sorted).
    pub cells: Vec<Cell>,
    texts: String,
    /// The other sheets, if this one is read only because it is the first.
    pub passed_over: Vec<String>,
}

impl Sheet {
    pub fn new(file: String, name: String) -> Self {
        Self { file, name, cells: Vec::new(), texts: String::new(), passed_over: Vec::new() }
    }

    pub fn add(&mut self, row: u32, column: u32, value: Value<&str>) -> Result<()> {
        let value = value.map(|text| {
            let start = self.texts.len();
            self.texts.push_str(text);
            (start as u32, self.texts.len() as u32)
        });
        if self.cells.len() == CELLS_MAX || self.texts.len() > TEXT_MIB_MAX << 20 {
            return Err(self.refusal(&format!(
                "more than {CELLS_MAX} cells or {TEXT_MIB_MAX} MiB of text are not supported; read it in parts with the option range, or save it as CSV"
            )));
        }
        self.cells.push(Cell { row, column, value });
        Ok(())
    }

    pub fn sorted(mut self) -> Self {
        self.cells.sort_unstable_by_key(|cell| (cell.row, cell.column));
        self
    }

    pub fn value(&self, cell: &Cell) -> Value<&str> {
        cell.value.map(|(start, end)| self.texts.get(start as usize..end as usize).unwrap_or_default())
    }

    /// The rows from the cell with this index on. None is empty.
    pub fn rows(&self, from: usize) -> impl Iterator<Item = &[Cell]> {
        self.cells.get(from..).unwrap_or_default().chunk_by(|one, other| one.row == other.row)
    }

    /// For messages.
    pub fn location(&self) -> String {
        format!("{}, sheet {}", self.file, self.name)
    }

    pub fn refusal(&self, why: &str) -> DataFusionError {
        refusal(format!("{}: {why}", self.location()))
    }

    pub fn uncomputed(&self, cell: &Cell) -> DataFusionError {
        self.refusal(&format!(
            "the file has no result for the formula in {}; open and save it in a spreadsheet program, which computes it",
            cell_name(cell.row, cell.column)
        ))
    }
}
