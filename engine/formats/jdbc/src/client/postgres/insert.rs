//! `INSERT … VALUES` with binary parameters. Unlike `COPY`, it follows rules and row security, and converts types.

use super::{Postgres, encode};
use crate::client::InsertTemplate;
use crate::error::{Result, other};
use arrow::array::RecordBatch;
use bytes::BytesMut;
use std::error::Error;
use tokio_postgres::types::{IsNull, ToSql, Type, to_sql_checked};

/// Of one statement. A table has at most 1,600 columns.
const PARAMETERS_MAX: usize = 2048;

/// A value in the binary format of its type.
#[derive(Debug)]
struct Encoded<'a>(Option<&'a [u8]>);

impl ToSql for Encoded<'_> {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        let Some(bytes) = self.0 else { return Ok(IsNull::Yes) };
        out.extend_from_slice(bytes);
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    to_sql_checked!();
}

/// The values in rows of binary `COPY`.
fn values(mut bytes: &[u8]) -> Option<Vec<Encoded<'_>>> {
    let mut values = Vec::new();
    while let Some(count) = bytes.split_off(..2) {
        for _ in 0..u16::from_be_bytes(count.try_into().ok()?) {
            let length = i32::from_be_bytes(bytes.split_off(..4)?.try_into().ok()?);
            values.push(Encoded(match usize::try_from(length) {
                Ok(length) => Some(bytes.split_off(..length)?),
                Err(_) => None,
            }));
        }
    }
    Some(values)
}

fn statement(template: &InsertTemplate, rows: usize) -> String {
    let InsertTemplate { table, columns, overriding, casts } = template;
    let row = |row: usize| {
        let parameters =
            (row * casts.len() + 1..).zip(casts).map(|(number, cast)| format!("${number}{cast}"));
        format!("({})", Vec::from_iter(parameters).join(","))
    };
    format!(
        "INSERT INTO {table} ({columns}){overriding} VALUES {}",
        Vec::from_iter((0..rows).map(row)).join(",")
    )
}

pub async fn insert(postgres: &Postgres, template: &InsertTemplate, batch: &RecordBatch) -> Result<()> {
    let encoded = encode::rows(batch)?;
    let values = values(&encoded).ok_or_else(|| other("an encoded row is incomplete"))?;
    let width = template.casts.len().max(1);
    let groups = Vec::from_iter(values.chunks((PARAMETERS_MAX / width).max(1) * width));

    for alike in groups.chunk_by(|one, next| one.len() == next.len()) {
        let prepared = postgres
            .client
            .prepare(&statement(template, alike[0].len() / width))
            .await
            .map_err(postgres.lost())?;
        for group in alike {
            postgres.client.execute_raw(&prepared, *group).await.map_err(postgres.lost())?;
        }
    }
    Ok(())
}
