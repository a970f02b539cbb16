//! Session windows: a batch's windows and the stored sessions of the same keys become one where they meet.

use super::aggregate::Group;
use super::event_times;
use crate::codec::{Bytes, RowCodec, typed};
use crate::{NEVER, Store};
use arrow::array::{ArrayRef, AsArray, Int64Array, StructArray};
use arrow::datatypes::DataType;
use datafusion::common::internal_err;
use datafusion::error::Result;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A stored session, or a window of this batch.
struct Piece {
    /// The keys beside the window.
    owner: Bytes,
    start: i64,
    end: i64,
    is_new: bool,
    group: Group,
}

/// The sessions that `new` begins or extends. Those that they replace leave the store.
pub(crate) fn merge(store: &mut Store, new: Vec<Group>, expire: bool) -> Result<Vec<Group>> {
    let Some((window @ DataType::Struct(bounds), others)) = store.keys.types.split_last() else {
        return internal_err!("the last key of sessions is no window");
    };
    let (owners, windows, bounds) =
        (RowCodec::new(others.to_vec())?, RowCodec::new(vec![window.clone()])?, bounds.clone());
    let mut pieces = pieces_of(store, &owners, new, true)?;
    let touched: BTreeSet<&Bytes> = pieces.iter().map(|piece| &piece.owner).collect();
    let stored = touched.into_iter().flat_map(|owner| store.with_prefix(owner));
    let stored = stored.map(|(key, entry)| Group {
        key: key.clone(),
        expires: entry.expires,
        states: vec![entry.value.clone()],
    });
    let stored = pieces_of(store, &owners, stored.collect(), false)?;
    pieces.extend(stored);
    pieces.sort_by(|one, other| {
        (&one.owner, one.start, one.is_new).cmp(&(&other.owner, other.start, other.is_new))
    });

    let mut sessions: Vec<(Piece, Vec<Bytes>)> = Vec::new();
    for piece in pieces {
        let replaced = (!piece.is_new).then(|| piece.group.key.clone());
        match sessions.last_mut().filter(|(last, _)| last.owner == piece.owner && piece.start <= last.end) {
            Some((last, old)) => {
                (last.end, last.is_new) = (last.end.max(piece.end), last.is_new || piece.is_new);
                last.group.states.extend(piece.group.states);
                old.extend(replaced);
            }
            None => sessions.push((piece, Vec::from_iter(replaced))),
        }
    }
    sessions.retain(|(session, _)| session.is_new);

    let times = |time: fn(&Piece) -> i64| -> ArrayRef {
        Arc::new(Int64Array::from_iter_values(sessions.iter().map(|(session, _)| time(session))))
    };
    let types: Vec<DataType> = bounds.iter().map(|bound| bound.data_type().clone()).collect();
    let times = typed(&[times(|session| session.start), times(|session| session.end)], &types)?;
    let merged = windows.encode(&[Arc::new(StructArray::try_new(bounds, times, None)?)], sessions.len())?;
    let group = |((session, old), window): ((Piece, Vec<Bytes>), Bytes)| {
        let key: Bytes = [session.owner, window].concat().into();
        for old in old.iter().filter(|old| **old != key) {
            store.remove(old);
        }
        Group { key, expires: if expire { session.end } else { NEVER }, states: session.group.states }
    };
    Ok(sessions.into_iter().zip(merged).map(group).collect())
}

fn pieces_of(store: &Store, owners: &RowCodec, groups: Vec<Group>, is_new: bool) -> Result<Vec<Piece>> {
    let keys = store.keys.decode(groups.iter().map(|group| &*group.key))?;
    let Some((window, others)) = keys.split_last() else { return internal_err!("sessions have no window") };
    let (starts, ends) = (event_times(window.as_struct().column(0))?, event_times(window)?);
    let owners = owners.encode(others, groups.len())?;
    let piece =
        |(at, (group, owner))| Piece { owner, start: starts.value(at), end: ends.value(at), is_new, group };
    Ok(groups.into_iter().zip(owners).enumerate().map(piece).collect())
}
