//! Slices as bytes. Both ends are of one build, so there is no version.

pub(crate) fn put<T: Copy, const N: usize>(out: &mut Vec<u8>, values: &[T], bytes: impl Fn(T) -> [u8; N]) {
    out.extend_from_slice(&(values.len() as u64).to_le_bytes());
    let start = out.len();
    out.resize(start + values.len() * N, 0);
    out[start..].as_chunks_mut().0.iter_mut().zip(values).for_each(|(place, value)| *place = bytes(*value));
}

/// `None` if the bytes end too early.
pub(crate) fn get<T, const N: usize>(rest: &mut &[u8], value: impl Fn([u8; N]) -> T) -> Option<Vec<T>> {
    let (length, after) = rest.split_first_chunk()?;
    let length = usize::try_from(u64::from_le_bytes(*length)).ok()?;
    let (own, after) = after.split_at_checked(length.checked_mul(N)?)?;
    *rest = after;
    Some(own.as_chunks().0.iter().map(|bytes| value(*bytes)).collect())
}
