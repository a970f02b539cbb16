//! Repairs a footer that the library cannot parse. Pure.
//!
//! Dremio used the field 15 of `ColumnMetaData` for a list before the format made it a number. Java's reader skips a field of an
//! unexpected type, and the library fails. So it is with the converted type 24, which parquet-cpp 1.5 wrote for a column
//! without values.

const I32: u8 = 5;
const STRUCT: u8 = 12;
/// Row groups, columns, their metadata, `bloom_filter_length`.
const CONTESTED: [i64; 4] = [4, 1, 3, 15];
/// The schema, `converted_type`.
const CONVERTED_TYPE: [i64; 2] = [2, 6];
/// `INTERVAL`, the last one of the format, in the zigzag encoding.
const CONVERTED_TYPE_MAX: u8 = 42;
const DEPTH_MAX: usize = 32;

/// The footer with such a field under an id that nobody knows; `None` if it has no such field or is damaged.
pub fn repaired(footer: &[u8]) -> Option<Vec<u8>> {
    let mut walk = Walk { bytes: footer.to_vec(), at: 0, path: Vec::new() };
    walk.value(STRUCT, 0)?;
    (walk.bytes != footer).then_some(walk.bytes)
}

/// Through Thrift's compact encoding.
struct Walk {
    bytes: Vec<u8>,
    at: usize,
    path: Vec<i64>,
}

impl Walk {
    fn byte(&mut self) -> Option<u8> {
        let byte = *self.bytes.get(self.at)?;
        self.at += 1;
        Some(byte)
    }

    fn varint(&mut self) -> Option<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    }

    fn skip(&mut self, count: u64) -> Option<()> {
        self.at = self.at.checked_add(count.try_into().ok()?).filter(|at| *at <= self.bytes.len())?;
        Some(())
    }

    fn value(&mut self, kind: u8, depth: usize) -> Option<()> {
        match kind {
            _ if depth > DEPTH_MAX => None,
            1..=3 => self.skip(1),
            4..=6 => self.varint().map(drop),
            7 => self.skip(8),
            8 => self.varint().and_then(|length| self.skip(length)),
            9 | 10 => {
                let header = self.byte()?;
                let count = if header >> 4 == 15 { self.varint()? } else { u64::from(header >> 4) };
                (0..count).try_for_each(|_| self.value(header & 15, depth + 1))
            }
            STRUCT => self.fields(depth + 1),
            _ => None,
        }
    }

    fn fields(&mut self, depth: usize) -> Option<()> {
        let mut id = 0i64;
        loop {
            let header = self.byte()?;
            let (step, kind) = (header >> 4, header & 15);
            id = match (step, kind) {
                (0, 0) => return Some(()),
                (0, _) => (self.varint()? >> 1) as i64,
                _ => id.checked_add(step.into())?,
            };
            self.path.push(id);
            let is_unknown_type =
                self.path == CONVERTED_TYPE && *self.bytes.get(self.at)? > CONVERTED_TYPE_MAX;
            if (self.path == CONTESTED && kind != I32 || is_unknown_type) && step != 0 {
                self.bytes[self.at - 1] |= 0xf0;
            }
            // A boolean field has its value in its header.
            if kind > 2 {
                self.value(kind, depth)?;
            }
            self.path.pop();
        }
    }
}
