//! The primitives of Avro's binary encoding. Pure.

type Result<T> = std::result::Result<T, String>;

pub fn put_long(number: i64, out: &mut Vec<u8>) {
    let mut rest = ((number << 1) ^ (number >> 63)).cast_unsigned();
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

pub fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    put_long(bytes.len() as i64, out);
    out.extend(bytes);
}

pub struct Input<'a>(pub &'a [u8]);

impl<'a> Input<'a> {
    pub fn take(&mut self, count: usize) -> Result<&'a [u8]> {
        self.0.split_off(..count).ok_or_else(|| "it ends too early".to_owned())
    }

    pub fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        self.take(N).map(|bytes| std::array::from_fn(|at| bytes[at]))
    }

    pub fn long(&mut self) -> Result<i64> {
        let mut number = 0u64;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((number >> 1).cast_signed() ^ -(number & 1).cast_signed());
            }
        }
        Err("a number is too long".to_owned())
    }

    pub fn bytes(&mut self) -> Result<&'a [u8]> {
        let length = self.long()?;
        self.take(usize::try_from(length).unwrap_or(usize::MAX))
    }

    pub fn text(&mut self) -> Result<&'a str> {
        std::str::from_utf8(self.bytes()?).map_err(|error| error.to_string())
    }

    /// Items without bytes are refused: a few bytes could count billions of them.
    pub fn repeat<T>(
        &mut self,
        count: u64,
        items: &mut Vec<T>,
        item: &impl Fn(&mut Self) -> Result<T>,
    ) -> Result<()> {
        for _ in 0..count {
            let left = self.0.len();
            items.push(item(self)?);
            if self.0.len() == left {
                return Err("it counts more items than it has".to_owned());
            }
        }
        Ok(())
    }

    pub fn blocks<T>(&mut self, item: impl Fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        loop {
            let count = self.long()?;
            match count {
                0 => return Ok(items),
                // The block's size in bytes follows.
                ..0 => drop(self.long()?),
                _ => {}
            }
            self.repeat(count.unsigned_abs(), &mut items, &item)?;
        }
    }
}
