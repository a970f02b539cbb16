//! Keys as a few machine words each: numbers, dates and texts of up to twelve bytes. They are hashed and compared without a look at types.

use arrow::array::{Array, ArrayData, ArrayRef, AsArray, make_array};
use arrow::buffer::{BooleanBuffer, Buffer, NullBuffer};
use arrow::datatypes::{ArrowNativeType, DataType, Schema};
use datafusion::error::Result;

const WORDS_MAX: usize = 8;
const INLINE_MAX: u32 = 12;
const SLOTS_MIN: usize = 1 << 10;
/// Groups are numbered in 32 bits.
const GROUPS_MAX: usize = 1 << 30;

struct Key {
    data_type: DataType,
    bytes: usize,
    /// Its first word in a row.
    at: usize,
}

pub struct Words {
    keys: Vec<Key>,
    /// Whether a row's last word has a bit for each key that is NULL.
    has_nulls: bool,
    width: usize,
    /// The batch's keys, row after row.
    rows: Vec<u64>,
    /// Those of the groups.
    known: Vec<u64>,
    /// A group's number and one, or 0. At most a quarter is taken, so that the first try is nearly always right.
    slots: Vec<u32>,
}

macro_rules! by_width {
    ($words:expr, $function:ident($($argument:expr),*)) => {
        match $words.width {
            1 => $words.$function::<1>($($argument),*),
            2 => $words.$function::<2>($($argument),*),
            3 => $words.$function::<3>($($argument),*),
            4 => $words.$function::<4>($($argument),*),
            5 => $words.$function::<5>($($argument),*),
            6 => $words.$function::<6>($($argument),*),
            7 => $words.$function::<7>($($argument),*),
            _ => $words.$function::<WORDS_MAX>($($argument),*),
        }
    };
}

impl Words {
    /// For keys among which no NULL has been seen.
    pub fn new(schema: &Schema) -> Option<Self> {
        Self::of(schema, false)
    }

    pub fn with_nulls(schema: &Schema) -> Option<Self> {
        Self::of(schema, true)
    }

    fn of(schema: &Schema, has_nulls: bool) -> Option<Self> {
        let (mut keys, mut at) = (Vec::new(), 0);
        for field in schema.fields() {
            let bytes = match field.data_type() {
                DataType::Utf8View => 16,
                // Equal floats may have different bits.
                other => other.primitive_width().filter(|bytes| *bytes <= 16 && !other.is_floating())?,
            };
            keys.push(Key { data_type: field.data_type().clone(), bytes, at });
            at += bytes.div_ceil(8);
        }
        let width = at + usize::from(has_nulls);
        (width <= WORDS_MAX).then(|| Self {
            keys,
            has_nulls,
            width,
            rows: Vec::new(),
            known: Vec::new(),
            slots: Vec::new(),
        })
    }

    pub fn len(&self) -> usize {
        self.known.len() / self.width
    }

    pub fn size(&self) -> usize {
        (self.rows.capacity() + self.known.capacity()) * size_of::<u64>()
            + self.slots.capacity() * size_of::<u32>()
    }

    pub fn has_room_for(&self, columns: &[ArrayRef]) -> bool {
        let fits = |(column, key): (&ArrayRef, &Key)| {
            let has_long = column.as_string_view_opt().is_some_and(|texts| {
                !texts.data_buffers().is_empty() && texts.views().iter().any(|view| *view as u32 > INLINE_MAX)
            });
            *column.data_type() == key.data_type && !has_long && (self.has_nulls || column.null_count() == 0)
        };
        self.len() < GROUPS_MAX && columns.iter().zip(&self.keys).all(fits)
    }

    pub fn look_up(&mut self, columns: &[ArrayRef], groups: &mut Vec<usize>) {
        self.pack(columns);
        by_width!(self, find(groups));
    }

    /// Not to be mixed with [`Self::look_up`] before the groups are taken.
    pub fn join_neighbours(&mut self, columns: &[ArrayRef], groups: &mut Vec<usize>) {
        self.pack(columns);
        by_width!(self, count_off(groups));
    }

    fn pack(&mut self, columns: &[ArrayRef]) {
        let width = self.width;
        self.rows.resize(columns.first().map_or(0, |column| column.len()) * width, 0);
        if self.has_nulls {
            self.rows.chunks_exact_mut(width).for_each(|row| row[width - 1] = 0);
        }
        for (number, (column, key)) in columns.iter().zip(&self.keys).enumerate() {
            let (data, rows, at) = (column.to_data(), self.rows.chunks_exact_mut(width), key.at);
            match key.bytes {
                1 => rows.zip(data.buffer::<u8>(0)).for_each(|(row, value)| row[at] = (*value).into()),
                2 => rows.zip(data.buffer::<u16>(0)).for_each(|(row, value)| row[at] = (*value).into()),
                4 => rows.zip(data.buffer::<u32>(0)).for_each(|(row, value)| row[at] = (*value).into()),
                8 => rows
                    .zip(unaligned::<8>(&data))
                    .for_each(|(row, value)| row[at] = u64::from_ne_bytes(*value)),
                _ => rows.zip(unaligned::<16>(&data)).for_each(|(row, value)| {
                    let value = u128::from_ne_bytes(*value);
                    row[at..at + 2].copy_from_slice(&[value as u64, (value >> 64) as u64]);
                }),
            }
            for row in
                column.nulls().iter().flat_map(|nulls| (!nulls.inner()).set_indices().collect::<Vec<_>>())
            {
                let row = &mut self.rows[row * width..][..width];
                row[at..at + key.bytes.div_ceil(8)].fill(0);
                row[width - 1] |= 1 << number;
            }
        }
    }

    fn find<const WIDTH: usize>(&mut self, groups: &mut Vec<usize>) {
        let rows = std::mem::take(&mut self.rows);
        groups.clear();
        // No part has more rows than an eighth of the slots, so they never fill up between two looks.
        for part in rows.as_chunks::<WIDTH>().0.chunks(SLOTS_MIN / 8) {
            if self.len() * 4 >= self.slots.len() {
                self.grow::<WIDTH>();
            }
            let (slots, known) = (self.slots.as_mut_slice(), &mut self.known);
            groups.extend(part.iter().map(|row| {
                let mut at = first_slot(row, slots.len());
                loop {
                    let group = (slots[at] as usize).wrapping_sub(1);
                    match known.as_chunks::<WIDTH>().0.get(group) {
                        Some(key) if are_equal(key, row) => return group,
                        Some(_) => at = at.wrapping_add(1) & slots.len().wrapping_sub(1),
                        None => {
                            known.extend_from_slice(row);
                            slots[at] = (known.len() / WIDTH) as u32;
                            return known.len() / WIDTH - 1;
                        }
                    }
                }
            }));
        }
        self.rows = rows;
    }

    fn grow<const WIDTH: usize>(&mut self) {
        let count = (self.slots.len() * 2).max(SLOTS_MIN);
        self.slots = vec![0; count];
        for (group, key) in (1..).zip(self.known.as_chunks::<WIDTH>().0) {
            let mut at = first_slot(key, count);
            while self.slots[at] != 0 {
                at = (at + 1) & (count - 1);
            }
            self.slots[at] = group;
        }
    }

    /// Each row writes its key, as the next group's or as its own again: no branch depends on the data.
    fn count_off<const WIDTH: usize>(&mut self, groups: &mut Vec<usize>) {
        let (rows, first) = (self.rows.as_chunks::<WIDTH>().0, self.len());
        groups.clear();
        let Some(mut before) = rows.first() else { return };
        self.known.resize((first + rows.len()) * WIDTH, 0);
        let (known, mut group) = (self.known.as_chunks_mut::<WIDTH>().0, first);
        groups.extend(rows.iter().map(|row| {
            group = group.wrapping_add(usize::from(!are_equal(before, row)));
            (known[group], before) = (*row, row);
            group
        }));
        self.known.truncate((group + 1) * WIDTH);
    }

    /// The keys of all groups, which are then forgotten.
    pub fn take(&mut self) -> Result<Vec<ArrayRef>> {
        let (count, width, known) = (self.len(), self.width, std::mem::take(&mut self.known));
        self.slots = Vec::new();
        fn buffer<T: ArrowNativeType>(known: &[u64], width: usize, value: impl Fn(&[u64]) -> T) -> Buffer {
            Buffer::from_vec(known.chunks_exact(width).map(value).collect())
        }
        let column = |(number, Key { data_type, bytes, at }): (usize, &Key)| {
            let values = match bytes {
                1 => buffer(&known, width, |row| row[*at] as u8),
                2 => buffer(&known, width, |row| row[*at] as u16),
                4 => buffer(&known, width, |row| row[*at] as u32),
                8 => buffer(&known, width, |row| row[*at]),
                _ => buffer(&known, width, |row| u128::from(row[*at]) | (u128::from(row[at + 1]) << 64)),
            };
            let is_there = |group: usize| known[(group + 1) * width - 1] & (1 << number) == 0;
            let nulls = self.has_nulls.then(|| NullBuffer::new(BooleanBuffer::collect_bool(count, is_there)));
            let data = ArrayData::builder(data_type.clone()).len(count).add_buffer(values);
            Ok(make_array(data.nulls(nulls.filter(|nulls| nulls.null_count() > 0)).build()?))
        };
        self.keys.iter().enumerate().map(column).collect()
    }
}

/// Intervals are aligned as their parts are.
fn unaligned<const BYTES: usize>(data: &ArrayData) -> &[[u8; BYTES]] {
    &data.buffers()[0].as_chunks().0[data.offset()..]
}

#[inline]
fn are_equal<const WIDTH: usize>(one: &[u64; WIDTH], other: &[u64; WIDTH]) -> bool {
    one.iter().zip(other).fold(0, |different, (one, other)| different | (one ^ other)) == 0
}

/// `slots` is a power of two. Both halves of a product are kept, so that keys with a pattern do not crowd.
#[inline]
fn first_slot<const WIDTH: usize>(key: &[u64; WIDTH], slots: usize) -> usize {
    const ODD: u64 = 0x9E37_79B9_7F4A_7C15;
    let mix = |hash: u64, word: &u64| {
        let product = u128::from(hash ^ word).wrapping_mul(ODD.into());
        product as u64 ^ (product >> 64) as u64
    };
    (key.iter().fold(ODD, mix).wrapping_mul(ODD) >> 32) as usize & slots.wrapping_sub(1)
}
