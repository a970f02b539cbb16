//! Notebooks that Databricks or Fabric has exported as a script. Their magic cells are comments there, so running the
//! script would skip them without a word.

/// A cell that running the file as a script would not carry out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkippedCell {
    /// From 1.
    pub line: usize,
    /// Such as `%sql`.
    pub magic: String,
}

impl SkippedCell {
    pub const HINT: &str = "write the cell in the file's own language, such as spark.sql(…) for %sql and an import for %run, or delete it";

    pub fn message(&self) -> String {
        format!("this is an exported notebook, and its {} cell would be skipped", self.magic)
    }
}

/// The cells of a Python or SQL export that do something. Markdown does not.
pub fn skipped_cells(text: &str) -> Vec<SkippedCell> {
    let mut cells = Vec::new();
    let mut is_in_cell = false;
    for (line, text) in (1..).zip(text.lines()) {
        let Some(content) = magic_content(text) else {
            is_in_cell &= text.trim().is_empty();
            continue;
        };
        let Some(word) = content.split_whitespace().next() else { continue };

        let is_first = !std::mem::replace(&mut is_in_cell, true);
        let is_markdown = ["%md", "%md-sandbox", "%%markdown"].contains(&word);
        if is_first && word.starts_with(['%', '!']) && !is_markdown {
            cells.push(SkippedCell { line, magic: word.chars().take(20).collect() });
        }
    }
    cells
}

fn magic_content(line: &str) -> Option<&str> {
    let comment = line.strip_prefix('#').or(line.strip_prefix("--"))?;
    comment.strip_prefix(" MAGIC")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str) -> Vec<(usize, String)> {
        skipped_cells(text).into_iter().map(|cell| (cell.line, cell.magic)).collect()
    }

    #[test]
    fn each_cell_that_does_something_is_found() {
        let python = "# Databricks notebook source\r\n# MAGIC\r\n# MAGIC %sql\r\n# MAGIC DELETE FROM t\r\n\r\n\
                      # COMMAND ----------\r\n\r\n# MAGIC %run ./setup";
        assert_eq!(found(python), [(3, "%sql".to_owned()), (8, "%run".to_owned())]);
        assert_eq!(found("SELECT 1;\n-- MAGIC %python\n-- MAGIC print(1)"), [(2, "%python".to_owned())]);
        assert_eq!(found("# CELL ***\n\n# MAGIC %%sql\n# MAGIC DROP TABLE t"), [(3, "%%sql".to_owned())]);
    }

    #[test]
    fn markdown_and_plain_cells_run_as_a_script() {
        let text = "# Databricks notebook source\n# MAGIC %md\n# MAGIC Use this:\n# MAGIC %sql\n\n\
                    # COMMAND ----------\n\nprint(1)\n# MAGIC NUMBERS follow";
        assert_eq!(found(text), []);
    }
}
