//! Random numbers. The generators are Java's and Spark's, so that one seed gives Spark's hash functions and first weights.

pub trait Random {
    fn bits(&mut self, count: u32) -> u64;

    /// From 0 to before 1.
    fn unit(&mut self) -> f64 {
        (self.bits(26) << 27 | self.bits(27)) as f64 / (1u64 << 53) as f64
    }

    /// From 0 to before `bound`, which is positive and below 2^31.
    fn below(&mut self, bound: usize) -> usize {
        let bound = bound as u64;
        loop {
            let bits = self.bits(31);
            if bound.is_power_of_two() {
                return ((bound * bits) >> 31) as usize;
            }
            if bits - bits % bound + bound <= 1 << 31 {
                return (bits % bound) as usize;
            }
        }
    }
}

/// `java.util.Random`
pub struct JavaRandom {
    state: u64,
    spare: Option<f64>,
}

impl JavaRandom {
    const MULTIPLIER: u64 = 0x5_DEEC_E66D;
    const MASK: u64 = (1 << 48) - 1;

    pub fn new(seed: i64) -> Self {
        Self { state: (seed.cast_unsigned() ^ Self::MULTIPLIER) & Self::MASK, spare: None }
    }

    /// By the polar method.
    pub fn gaussian(&mut self) -> f64 {
        if let Some(spare) = self.spare.take() {
            return spare;
        }
        loop {
            let (x, y) = (2.0 * self.unit() - 1.0, 2.0 * self.unit() - 1.0);
            let square = x * x + y * y;
            if square < 1.0 && square != 0.0 {
                let factor = (-2.0 * libm::log(square) / square).sqrt();
                self.spare = Some(y * factor);
                return x * factor;
            }
        }
    }
}

impl Random for JavaRandom {
    fn bits(&mut self, count: u32) -> u64 {
        self.state = self.state.wrapping_mul(Self::MULTIPLIER).wrapping_add(11) & Self::MASK;
        self.state >> (48 - count)
    }
}

/// Spark's `XORShiftRandom`.
pub struct XorShift(u64);

impl XorShift {
    pub fn new(seed: i64) -> Self {
        let low = murmur3(&seed.to_be_bytes(), 0x3c07_4a61);
        Self(u64::from(murmur3(&seed.to_be_bytes(), low)) << 32 | u64::from(low))
    }
}

impl Random for XorShift {
    fn bits(&mut self, count: u32) -> u64 {
        self.0 ^= self.0 << 21;
        self.0 ^= self.0 >> 35;
        self.0 ^= self.0 << 4;
        self.0 & (u64::MAX >> (64 - count))
    }
}

pub fn murmur3(mut bytes: &[u8], seed: u32) -> u32 {
    // Reading from a slice cannot fail.
    murmur3::murmur3_32(&mut bytes, seed).unwrap_or(0)
}

/// A number from 0 to before 1 that depends on nothing else, so that each pass and each retry draws the same rows. SplitMix64's mixer.
#[inline]
pub fn unit_of(seed: u64, row: i64) -> f64 {
    let mut x = seed.wrapping_add(row.cast_unsigned().wrapping_add(1).wrapping_mul(0x9E37_79B9_7F4A_7C15));
    x = (x ^ x >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    x = (x ^ x >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
    ((x ^ x >> 31) >> 11) as f64 / (1u64 << 53) as f64
}

/// The seed of one tree, round or iteration.
pub fn derived(seed: i64, number: usize) -> u64 {
    (unit_of(seed.cast_unsigned(), number as i64) * (1u64 << 53) as f64) as u64
}
