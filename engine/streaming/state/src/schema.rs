//! What the entries of a store are, and their columns in a file.

use crate::codec::{Bytes, RowCodec, batch_of, stored_types};
use crate::hash::hash_keys;
use crate::store::{ENTRY_OVERHEAD, Entry};
use arrow::array::{AsArray, BooleanArray, Int64Array, RecordBatch, UInt64Array, new_null_array};
use arrow::datatypes::{DataType, Int64Type};
use datafusion::error::Result;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A checkpoint with another one is of another query.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StoreSchema {
    /// Says what the values mean.
    pub signature: String,
    #[serde(with = "stored_types")]
    pub keys: Vec<DataType>,
    #[serde(with = "stored_types")]
    pub values: Vec<DataType>,
    /// So many of the first keys are hashed. Each input of the operator begins with them.
    pub hashed_keys: usize,
}

impl StoreSchema {
    pub(crate) fn new(signature: &str, keys: Vec<DataType>, values: Vec<DataType>) -> Self {
        Self { signature: signature.to_owned(), hashed_keys: keys.len(), keys, values }
    }

    /// The key, the value, the expiry (NULL in a tombstone), and whether a join's row has been matched.
    pub(crate) fn columns(&self) -> Vec<DataType> {
        [&self.keys, &self.values, &[DataType::Int64, DataType::Boolean][..]].concat()
    }
}

/// A version of an entry.
pub(crate) struct Record {
    pub hash: u64,
    pub key: Bytes,
    /// `None` is a tombstone.
    pub entry: Option<Entry>,
}

impl Record {
    pub fn bytes(&self) -> usize {
        ENTRY_OVERHEAD + self.key.len() + self.entry.as_ref().map_or(0, |entry| entry.value.len())
    }

    /// The last version of each key, ordered by their hashes.
    pub fn newest(mut records: Vec<Self>) -> Vec<Self> {
        records.sort_by(|one, other| (one.hash, &one.key).cmp(&(other.hash, &other.key)));
        records.dedup_by(|later, earlier| {
            let is_same = later.hash == earlier.hash && later.key == earlier.key;
            if is_same {
                std::mem::swap(later, earlier);
            }
            is_same
        });
        records
    }
}

pub(crate) struct RecordCodec {
    keys: RowCodec,
    values: RowCodec,
    hashed_keys: usize,
    /// What a tombstone has in the value's columns.
    no_value: Vec<u8>,
}

impl RecordCodec {
    pub fn new(schema: &StoreSchema) -> Result<Self> {
        let values = RowCodec::new(schema.values.clone())?;
        let nulls = Vec::from_iter(schema.values.iter().map(|data_type| new_null_array(data_type, 1)));
        let no_value = values.encode(&nulls, 1)?.concat();

        Ok(Self {
            keys: RowCodec::new(schema.keys.clone())?,
            values,
            hashed_keys: schema.hashed_keys,
            no_value,
        })
    }

    /// Ordered by their hashes.
    pub fn hashed(&self, changes: Vec<(Bytes, Option<Entry>)>) -> Result<Vec<Record>> {
        let keys = self.keys.decode(changes.iter().map(|(key, _)| &**key))?;
        let hashes = hash_keys(&keys[..self.hashed_keys], changes.len())?;

        let mut records =
            Vec::from_iter(changes.into_iter().zip(hashes).map(|((key, entry), hash)| Record {
                hash,
                key,
                entry,
            }));
        records.sort_by_key(|record| record.hash);
        Ok(records)
    }

    /// The [schema's columns](StoreSchema::columns), and then the hash.
    pub fn to_batch(&self, records: &[Record]) -> Result<RecordBatch> {
        let entries = || records.iter().map(|record| record.entry.as_ref());

        let mut columns = self.keys.decode(records.iter().map(|record| &*record.key))?;
        columns.extend(
            self.values.decode(entries().map(|entry| entry.map_or(&*self.no_value, |entry| &entry.value)))?,
        );
        columns.push(Arc::new(Int64Array::from_iter(entries().map(|entry| Some(entry?.expires)))));
        columns.push(Arc::new(BooleanArray::from_iter(entries().map(|entry| Some(entry?.is_matched)))));
        columns.push(Arc::new(UInt64Array::from_iter_values(records.iter().map(|record| record.hash))));
        batch_of(columns, records.len())
    }

    /// `batch` begins with the [schema's columns](StoreSchema::columns).
    pub fn to_records(&self, batch: &RecordBatch, hashes: &[u64]) -> Result<Vec<Record>> {
        let (keys, rest) = batch.columns().split_at(self.keys.types.len());
        let (values, own) = rest.split_at(self.values.types.len());
        let keys = self.keys.encode(keys, batch.num_rows())?;
        let values = self.values.encode(values, batch.num_rows())?;

        let flags = own[0].as_primitive::<Int64Type>().iter().zip(own[1].as_boolean());
        let entries = values.into_iter().zip(flags).map(|(value, (expires, is_matched))| {
            Some(Entry { value, expires: expires?, is_matched: is_matched == Some(true) })
        });
        Ok(hashes
            .iter()
            .zip(keys)
            .zip(entries)
            .map(|((&hash, key), entry)| Record { hash, key, entry })
            .collect())
    }
}
