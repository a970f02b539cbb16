//! Giving up capabilities and the worker's user.

use rustix::io::Errno;
use rustix::process::{Gid, Uid};
use rustix::thread::{CapabilitiesSecureBits, CapabilitySet, CapabilitySets};

/// The last number that any kernel could use: capability sets have 64 bits.
const CAPABILITY_MAX: libc::c_ulong = 63;

/// Also where there are none: then nothing has to be done.
pub fn is_unprivileged() -> bool {
    rustix::thread::capabilities(None).is_ok_and(|sets| sets.permitted.is_empty())
}

/// Empties the bounding set: no program can give them back, also not one that belongs to root.
pub fn empty_bounding_set() -> rustix::io::Result<()> {
    narrow_bounding_set(CapabilitySet::empty())
}

pub fn narrow_bounding_set(kept: CapabilitySet) -> rustix::io::Result<()> {
    for capability in (0..=CAPABILITY_MAX).filter(|number| kept.bits() >> number & 1 == 0) {
        // SAFETY: plain numbers.
        if unsafe { libc::prctl(libc::PR_CAPBSET_DROP, capability, 0, 0, 0) } != 0 {
            return match Errno::from_io_error(&std::io::Error::last_os_error()) {
                // The number after the kernel's last capability.
                Some(Errno::INVAL) if capability > 0 => Ok(()),
                error => Err(error.unwrap_or(Errno::PERM)),
            };
        }
    }
    Ok(())
}

/// Root's number means nothing any more when a program is executed.
pub fn forget_root() -> rustix::io::Result<()> {
    let bits = CapabilitiesSecureBits::NO_ROOT
        | CapabilitiesSecureBits::NO_ROOT_LOCKED
        | CapabilitiesSecureBits::NO_SETUID_FIXUP
        | CapabilitiesSecureBits::NO_SETUID_FIXUP_LOCKED
        | CapabilitiesSecureBits::KEEP_CAPS_LOCKED
        | CapabilitiesSecureBits::NO_CAP_AMBIENT_RAISE
        | CapabilitiesSecureBits::NO_CAP_AMBIENT_RAISE_LOCKED;
    rustix::thread::set_capabilities_secure_bits(bits)
}

/// `id` as user and as group, with at most one other group.
pub fn become_user(id: u32, other_group: Option<u32>) -> rustix::io::Result<()> {
    let (uid, gid) = (Uid::from_raw(id), Gid::from_raw(id));
    rustix::thread::set_thread_groups(other_group.map(Gid::from_raw).as_slice())?;
    rustix::thread::set_thread_res_gid(gid, gid, gid)?;
    rustix::thread::set_thread_res_uid(uid, uid, uid)
}

pub fn drop_capabilities() -> rustix::io::Result<()> {
    // Refused by kernels without ambient capabilities, which then have none.
    let _ = rustix::thread::clear_ambient_capability_set();
    let none = CapabilitySet::empty();
    rustix::thread::set_capabilities(
        None,
        CapabilitySets { effective: none, permitted: none, inheritable: none },
    )
}
