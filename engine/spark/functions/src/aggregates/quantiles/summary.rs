//! A quantile summary (Greenwald and Khanna, 2001). The rank of each answer is within `count / accuracy` of the one that was
//! asked for, always. Spark promises the same, which the randomized sketches of libraries do not.

/// Up to so many values are kept as they are.
const EXACT_VALUES_MAX: usize = 1 << 16;

/// A value as an integer of the same order.
pub trait Key:
    Copy + Ord + Default + Into<i128> + TryFrom<i128> + std::fmt::Debug + Send + Sync + 'static
{
}
impl Key for i64 {}
impl Key for i128 {}

#[derive(Debug, Clone, Copy)]
struct Entry<K> {
    value: K,
    /// By how much its least possible rank exceeds that of the entry before.
    gap: u64,
    /// By how much its rank may be greater.
    delta: u64,
}

#[derive(Debug, Clone, Default)]
pub struct Summary<K> {
    unsorted: Vec<K>,
    entries: Vec<Entry<K>>,
}

impl<K: Key> Summary<K> {
    pub fn add(&mut self, value: K, accuracy: u64) {
        self.unsorted.push(value);
        if self.unsorted.len() >= EXACT_VALUES_MAX.max(2 * self.entries.len()) {
            // Half of the error is left for merges, which could drop nothing otherwise.
            self.flush(accuracy.saturating_mul(2));
        }
    }

    fn flush(&mut self, accuracy: u64) {
        let mut values = std::mem::take(&mut self.unsorted);
        values.sort_unstable();
        self.merge(values.into_iter().map(|value| Entry { value, gap: 1, delta: 0 }).collect(), accuracy);
    }

    fn merge(&mut self, others: Vec<Entry<K>>, accuracy: u64) {
        let own = std::mem::take(&mut self.entries);
        let count: u64 = own.iter().chain(&others).map(|entry| entry.gap).sum();
        let span_max = 1 + count / accuracy;

        let mut sides = [&own[..], &others[..]];
        loop {
            let side = match sides {
                [[], []] => return,
                [[left, ..], [right, ..]] => usize::from(right.value < left.value),
                [left, _] => usize::from(left.is_empty()),
            };
            let mut entry = sides[side][0];
            sides[side] = &sides[side][1..];
            entry.delta += sides[1 - side].first().map_or(0, |next| next.gap + next.delta - 1);

            // The least value stays.
            while let [_, .., before] = self.entries[..]
                && before.gap + entry.gap + entry.delta <= span_max
            {
                entry.gap += before.gap;
                self.entries.pop();
            }
            self.entries.push(entry);
        }
    }

    /// All values while they are few. Otherwise values of evenly spaced ranks, from the least to the greatest.
    pub fn into_values(mut self, accuracy: u64) -> Vec<K> {
        if self.entries.is_empty() {
            return self.unsorted;
        }
        self.flush(u64::MAX);

        let count: u64 = self.entries.iter().map(|entry| entry.gap).sum();
        let slack = self.entries.iter().map(|entry| entry.gap + entry.delta).max().unwrap_or(0) / 2;
        let wanted = count.min(accuracy.saturating_mul(4));

        let mut at = 0;
        let mut least_rank = 1;
        let value = |number: u64| {
            let rank = match number + 1 {
                1 => 0,
                last if last == wanted => u64::MAX,
                _ => ((number as f64 + 0.5) * (count as f64 / wanted as f64)).ceil() as u64 + slack,
            };
            while let Some(next) = self.entries.get(at + 1)
                && least_rank + next.gap + next.delta <= rank
            {
                least_rank += next.gap;
                at += 1;
            }
            self.entries[at].value
        };
        (0..wanted).map(value).collect()
    }

    pub fn heap_bytes(&self) -> usize {
        self.unsorted.capacity() * size_of::<K>() + self.entries.capacity() * size_of::<Entry<K>>()
    }

    /// The number of entries, the entries, and the unsorted values, all as wide as a key.
    pub fn into_bytes(mut self, accuracy: u64) -> Vec<u8> {
        if !self.entries.is_empty() {
            self.flush(accuracy.saturating_mul(2));
        }
        let entries =
            self.entries.iter().flat_map(|entry| [entry.value.into(), entry.gap.into(), entry.delta.into()]);
        let numbers = [self.entries.len() as i128]
            .into_iter()
            .chain(entries)
            .chain(self.unsorted.iter().map(|value| (*value).into()));

        let mut bytes = Vec::new();
        numbers.for_each(|number| bytes.extend_from_slice(&number.to_le_bytes()[..size_of::<K>()]));
        bytes
    }

    pub fn merge_bytes(&mut self, bytes: &[u8], accuracy: u64) {
        let key = |number: i128| K::try_from(number).unwrap_or_default();
        let mut numbers = bytes.chunks_exact(size_of::<K>()).map(signed);
        let count = numbers.next().unwrap_or(0) as usize;

        let entry = || {
            Some(Entry {
                value: key(numbers.next()?),
                gap: numbers.next()? as u64,
                delta: numbers.next()? as u64,
            })
        };
        let entries: Vec<_> = std::iter::from_fn(entry).take(count).collect();
        if !entries.is_empty() {
            self.merge(entries, accuracy);
        }
        numbers.for_each(|number| self.add(key(number), accuracy));
    }
}

/// Of up to 16 bytes, the least first.
#[inline]
pub fn signed(bytes: &[u8]) -> i128 {
    if let Ok(word) = bytes.try_into() {
        return i64::from_le_bytes(word).into();
    }
    let mut all = [0; 16];
    all[16 - bytes.len()..].copy_from_slice(bytes);
    i128::from_le_bytes(all) >> (8 * (16 - bytes.len()))
}
