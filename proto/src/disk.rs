//! What follows from a disk's free space.

use crate::v1::DiskSpace;
use firesteel_common::words::bytes;
use std::fmt;

/// A disk is low within so many times its reserve.
const LOW_FACTOR: u64 = 3;

impl DiskSpace {
    pub fn is_full(&self) -> bool {
        self.free_bytes < self.reserved_bytes
    }

    pub fn is_low(&self) -> bool {
        self.free_bytes < self.reserved_bytes.saturating_mul(LOW_FACTOR)
    }
}

impl fmt::Display for DiskSpace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} free at {}", bytes(self.free_bytes), bytes(self.total_bytes), self.path)?;
        if self.is_low() {
            write!(f, ", and {} must stay free", bytes(self.reserved_bytes))?;
        }
        Ok(())
    }
}
