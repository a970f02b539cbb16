//! The messages of PostgreSQL's output plugin `pgoutput`, in version 1 of its protocol. Pure.

use crate::client::postgres::EPOCH;
use bytes::Buf;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cell<'a> {
    Null,
    /// A TOASTed value that an update has left as it was.
    Unchanged,
    Text(&'a str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attribute {
    pub name: String,
    pub type_oid: u32,
}

pub enum Message<'a> {
    Begin {
        commit_lsn: u64,
        micros: i64,
    },
    Commit {
        end_lsn: u64,
    },
    /// Comes before a table's first change, and when its columns have changed.
    Relation {
        oid: u32,
        attributes: Vec<Attribute>,
    },
    /// An insert, an update or a delete. An update has `before` only if its key has changed, or with `REPLICA IDENTITY FULL`.
    Change {
        oid: u32,
        op: char,
        before: Option<Vec<Cell<'a>>>,
        after: Option<Vec<Cell<'a>>>,
    },
    Truncate {
        oids: Vec<u32>,
    },
    /// The name of a type, or of a transaction's origin.
    Other,
}

/// `None` if it is malformed.
pub fn parse(mut bytes: &[u8]) -> Option<Message<'_>> {
    let rest = &mut bytes;
    Some(match rest.try_get_u8().ok()? {
        b'B' => Message::Begin {
            commit_lsn: rest.try_get_u64().ok()?,
            micros: rest.try_get_i64().ok()?.checked_add(EPOCH)?,
        },
        // Behind the flags and the commit's own position.
        b'C' => Message::Commit { end_lsn: rest.get(9..)?.try_get_u64().ok()? },
        b'R' => {
            let oid = rest.try_get_u32().ok()?;
            let (_schema, _table, _identity) = (name(rest)?, name(rest)?, rest.try_get_u8().ok()?);
            let attributes = (0..rest.try_get_u16().ok()?).map(|_| attribute(rest));
            Message::Relation { oid, attributes: attributes.collect::<Option<_>>()? }
        }
        b'I' => change('c', rest)?,
        b'U' => change('u', rest)?,
        b'D' => change('d', rest)?,
        b'T' => {
            let (count, _options) = (rest.try_get_u32().ok()?, rest.try_get_u8().ok()?);
            Message::Truncate { oids: (0..count).map(|_| rest.try_get_u32().ok()).collect::<Option<_>>()? }
        }
        b'Y' | b'O' => Message::Other,
        _ => return None,
    })
}

fn name<'a>(rest: &mut &'a [u8]) -> Option<&'a str> {
    let end = rest.iter().position(|byte| *byte == 0)?;
    str::from_utf8(&rest.split_off(..=end)?[..end]).ok()
}

fn attribute(rest: &mut &[u8]) -> Option<Attribute> {
    let (_flags, name) = (rest.try_get_u8().ok()?, name(rest)?.to_owned());
    let (type_oid, _modifier) = (rest.try_get_u32().ok()?, rest.try_get_i32().ok()?);
    Some(Attribute { name, type_oid })
}

fn change<'a>(op: char, rest: &mut &'a [u8]) -> Option<Message<'a>> {
    let (oid, mut before, mut after) = (rest.try_get_u32().ok()?, None, None);
    while let Ok(kind) = rest.try_get_u8() {
        let row = (0..rest.try_get_u16().ok()?).map(|_| cell(rest)).collect::<Option<_>>()?;
        match kind {
            b'K' | b'O' => before = Some(row),
            b'N' => after = Some(row),
            _ => return None,
        }
    }
    Some(Message::Change { oid, op, before, after })
}

fn cell<'a>(rest: &mut &'a [u8]) -> Option<Cell<'a>> {
    match rest.try_get_u8().ok()? {
        b'n' => Some(Cell::Null),
        b'u' => Some(Cell::Unchanged),
        b't' => {
            let length = rest.try_get_u32().ok()? as usize;
            str::from_utf8(rest.split_off(..length)?).ok().map(Cell::Text)
        }
        _ => None,
    }
}
