//! The most frequent key of the rows that a task hands to a shuffle, so that a page can name the cause of skew. Pure.

use arrow::array::RecordBatch;
use arrow::util::display::{ArrayFormatter, FormatOptions};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::utils::collect_columns;

/// A prime, so that keys which repeat in a cycle are all met.
const ROWS_PER_SAMPLE: usize = 1009;
/// Misra and Gries's summary with so many counters finds every key that has more than a ninth of the rows.
const COUNTERS: usize = 8;
/// Fewer may be chance.
const SAMPLES_MIN: u64 = 8;
const VALUE_CHARS_MAX: usize = 40;

#[derive(Debug, Default)]
pub struct FrequentKey {
    /// The indexes and names of the columns that the shuffle's keys are made of.
    columns: Vec<(usize, String)>,
    /// The row of the next batch that is sampled first.
    next_row: usize,
    counters: Vec<(String, u64)>,
}

impl FrequentKey {
    pub fn new(keys: &[PhysicalExprRef]) -> Self {
        let mut columns = Vec::from_iter(keys.iter().flat_map(collect_columns).map(|column| {
            // The resolver numbers its columns, as in `shop#12`.
            let name = column.name().rsplit_once('#').map_or(column.name(), |(name, _)| name);
            (column.index(), if name.is_empty() { "an expression" } else { name }.to_owned())
        }));
        columns.sort();
        columns.dedup();
        Self { columns, next_row: ROWS_PER_SAMPLE - 1, counters: Vec::new() }
    }

    pub fn sample(&mut self, batch: &RecordBatch) {
        if self.columns.is_empty() {
            return;
        }
        while self.next_row < batch.num_rows() {
            if let Some(key) = self.text(batch, self.next_row) {
                self.count(key);
            }
            self.next_row += ROWS_PER_SAMPLE;
        }
        self.next_row -= batch.num_rows();
    }

    fn text(&self, batch: &RecordBatch, row: usize) -> Option<String> {
        let options = FormatOptions::new().with_null("NULL");
        let comparison = |(index, name): &(usize, String)| {
            let value = ArrayFormatter::try_new(batch.columns().get(*index)?, &options)
                .ok()?
                .value(row)
                .try_to_string()
                .ok()?;
            Some(match value.char_indices().nth(VALUE_CHARS_MAX) {
                _ if value.is_empty() => format!("{name} = ''"),
                // Long values that begin alike are still told apart.
                Some((end, _)) => {
                    format!("{name} = {}… ({:08x})", &value[..end], crc32fast::hash(value.as_bytes()))
                }
                None => format!("{name} = {value}"),
            })
        };
        Some(self.columns.iter().map(comparison).collect::<Option<Vec<_>>>()?.join(", "))
    }

    fn count(&mut self, key: String) {
        if let Some((_, count)) = self.counters.iter_mut().find(|(known, _)| *known == key) {
            *count += 1;
        } else if self.counters.len() < COUNTERS {
            self.counters.push((key, 1));
        } else {
            self.counters.iter_mut().for_each(|(_, count)| *count -= 1);
            self.counters.retain(|(_, count)| *count > 0);
        }
    }

    /// As in `shop = 7`, with an estimate of its rows that tends to be low.
    pub fn found(&self) -> Option<(String, u64)> {
        let (key, samples) = self.counters.iter().max_by_key(|(_, count)| *count)?;
        (*samples >= SAMPLES_MIN).then(|| (key.clone(), samples * ROWS_PER_SAMPLE as u64))
    }
}
