//! The few whole numbers that a join wants, as a table of bits. It lets some others pass, and takes a tenth of a hash table's time.

use super::filters::RowTest;
use arrow::array::{Array, AsArray, RecordBatch};
use arrow::buffer::BooleanBuffer;
use arrow::datatypes::{DataType, Int32Type, Int64Type};
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{Column, InListExpr, Literal};

/// The table fits into a processor's first cache.
const BITS: u32 = 18;
const WORDS: usize = (1 << BITS) / 64;

pub struct FewKeys {
    column: [usize; 1],
    words: Box<[u64; WORDS]>,
}

fn place(key: i64) -> (usize, u64) {
    let bit = (key ^ (key >> BITS) ^ (key >> (2 * BITS))) as usize;
    (bit / 64 % WORDS, 1 << (bit % 64))
}

impl FewKeys {
    /// For `column IN (…)`.
    pub fn of(condition: &PhysicalExprRef) -> Option<Self> {
        let list = condition.downcast_ref::<InListExpr>().filter(|list| !list.negated())?;
        let column = [list.expr().downcast_ref::<Column>()?.index()];
        let mut words = Box::new([0; WORDS]);
        for key in list.list() {
            let key = match key.downcast_ref::<Literal>()?.value() {
                ScalarValue::Int32(key) => key.map(i64::from),
                ScalarValue::Int64(key) => *key,
                _ => return None,
            };
            key.map(place).into_iter().for_each(|(word, bit)| words[word] |= bit);
        }
        Some(Self { column, words })
    }

    fn each<T: Copy + Into<i64>>(&self, keys: &[T]) -> BooleanBuffer {
        BooleanBuffer::collect_bool(keys.len(), |row| {
            let (word, bit) = place(keys[row].into());
            self.words[word] & bit != 0
        })
    }
}

impl RowTest for FewKeys {
    fn columns(&self) -> &[usize] {
        &self.column
    }

    fn passing(&self, batch: &RecordBatch) -> Result<BooleanBuffer> {
        let keys = batch.column(0);
        let found = match keys.data_type() {
            DataType::Int32 => self.each(keys.as_primitive::<Int32Type>().values()),
            DataType::Int64 => self.each(keys.as_primitive::<Int64Type>().values()),
            other => return internal_err!("keys of {other}"),
        };
        Ok(keys.nulls().map_or_else(|| found.clone(), |nulls| &found & nulls.inner()))
    }
}
