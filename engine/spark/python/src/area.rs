//! Memory that an executor shares with one Python process. Frames pass through it without the kernel's copies and wake-ups.
//!
//! The function can write to it at any time, so no reference points into it: bytes are copied out, and checked afterwards.

use std::os::fd::{AsRawFd, OwnedFd};
use std::{io, ptr};

/// Pages that no frame has reached cost nothing.
pub const AREA_BYTES: usize = 4 << 20;

pub struct Area(*mut u8);

// SAFETY: the mapping belongs to no thread.
unsafe impl Send for Area {}

impl Area {
    /// With the file for Python to map.
    pub fn new() -> io::Result<(Self, OwnedFd)> {
        let file = firesteel_os::sealed_memory(AREA_BYTES as u64)?;
        let (rights, fd) = (libc::PROT_READ | libc::PROT_WRITE, file.as_raw_fd());
        // SAFETY: a new mapping, at a place of the kernel's choice, changes no memory that is in use.
        match unsafe { libc::mmap(ptr::null_mut(), AREA_BYTES, rights, libc::MAP_SHARED, fd, 0) } {
            libc::MAP_FAILED => Err(io::Error::last_os_error()),
            begin => Ok((Self(begin.cast()), file)),
        }
    }

    fn place(&self, at: usize, length: usize) -> io::Result<*mut u8> {
        let fits = at.checked_add(length).is_some_and(|end| end <= AREA_BYTES);
        if fits { Ok(self.0.wrapping_add(at)) } else { Err(io::ErrorKind::InvalidData.into()) }
    }

    pub fn write(&mut self, at: usize, bytes: &[u8]) -> io::Result<()> {
        let place = self.place(at, bytes.len())?;
        // SAFETY: so many bytes are mapped there, and no slice lies in the mapping.
        unsafe { ptr::copy_nonoverlapping(bytes.as_ptr(), place, bytes.len()) };
        Ok(())
    }

    pub fn read_array<const N: usize>(&self, at: usize) -> io::Result<[u8; N]> {
        // SAFETY: so many bytes are mapped there, and bytes need no alignment.
        Ok(unsafe { self.place(at, N)?.cast::<[u8; N]>().read() })
    }

    pub fn read(&self, at: usize, length: usize) -> io::Result<Vec<u8>> {
        let place = self.place(at, length)?;
        let mut bytes = Vec::with_capacity(length);
        // SAFETY: so many bytes are mapped there, and the vector has room for them. Any value that Python writes meanwhile is a byte.
        unsafe {
            ptr::copy_nonoverlapping(place, bytes.as_mut_ptr(), length);
            bytes.set_len(length);
        }
        Ok(bytes)
    }
}

impl Drop for Area {
    fn drop(&mut self) {
        // SAFETY: `new` has mapped this, and nothing points into it.
        unsafe { libc::munmap(self.0.cast(), AREA_BYTES) };
    }
}
