//! Landlock: an allow-list of paths, no listening on ports of its own choice, no connections to refused ones, no signals and no ptrace out of the domain.

use crate::sandbox::files::Grants;
use crate::sandbox::ports::connectable;
use crate::sandbox::spec::Sandbox;
use landlock::{
    ABI, Access, AccessFs, AccessNet, BitFlags, CompatLevel, Compatible, NetPort, PathBeneath, Ruleset,
    RulesetAttr, RulesetCreated, RulesetCreatedAttr, RulesetStatus, Scope,
};
use rustix::fs::{CWD, FileType, Mode, OFlags, ResolveFlags};
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::Path;

/// The newest version whose meaning this program knows.
const NEWEST: ABI = ABI::V7;
const LANDLOCK_CREATE_RULESET_VERSION: libc::c_ulong = 1;

/// The kernel's version; 0 when it has none or it is switched off.
pub fn abi() -> u32 {
    // SAFETY: with this flag the call reads no memory and makes no descriptor.
    let version = unsafe {
        libc::syscall(
            libc::SYS_landlock_create_ruleset,
            std::ptr::null::<libc::c_void>(),
            0usize,
            LANDLOCK_CREATE_RULESET_VERSION,
        )
    };
    u32::try_from(version).unwrap_or(0)
}

/// Restricts this process for good. `program` may be executed wherever it is: its path may lead through the home of somebody whose
/// directories are closed to the user of this process.
pub fn restrict(grants: &Grants, program: BorrowedFd<'_>, sandbox: &Sandbox) -> Result<(), String> {
    let status = build(grants, program, sandbox).map_err(|error| error.to_string())?;
    match status {
        RulesetStatus::NotEnforced => Err("this kernel has no Landlock, or it is switched off".to_owned()),
        RulesetStatus::FullyEnforced | RulesetStatus::PartiallyEnforced => Ok(()),
    }
}

fn build(
    grants: &Grants,
    program: BorrowedFd<'_>,
    sandbox: &Sandbox,
) -> Result<RulesetStatus, landlock::RulesetError> {
    let execute = AccessFs::ReadFile | AccessFs::Execute;
    // Landlock refuses each kind of access that is named here, but for its rules. Without refused ports, connections need none.
    let connects = !sandbox.refused_ports.is_empty();
    let network =
        if connects { AccessNet::BindTcp | AccessNet::ConnectTcp } else { AccessNet::BindTcp.into() };
    let mut ruleset = Ruleset::default()
        .set_compatibility(CompatLevel::BestEffort)
        .handle_access(AccessFs::from_all(NEWEST))?
        .handle_access(network)?
        .scope(Scope::AbstractUnixSocket | Scope::Signal)?
        .create()?
        // Port 0 is any free one: that is how executors listen, unless they have ports of their own.
        .add_rule(NetPort::new(0, AccessNet::BindTcp))?
        .add_rule(PathBeneath::new(program, execute))?;
    for port in sandbox.ports.into_iter().flat_map(|ports| ports.starting_at(0)) {
        ruleset = ruleset.add_rule(NetPort::new(port, AccessNet::BindTcp))?;
    }
    for port in connectable(&sandbox.refused_ports).filter(|_| connects) {
        ruleset = ruleset.add_rule(NetPort::new(port, AccessNet::ConnectTcp))?;
    }
    Ok(add_files(ruleset, grants, sandbox)?.restrict_self()?.ruleset)
}

/// A ruleset of files alone, which a trusted engine puts in force below the sandbox's own.
pub fn inner_ruleset(grants: &Grants, sandbox: &Sandbox) -> Option<OwnedFd> {
    let handled = Ruleset::default()
        .set_compatibility(CompatLevel::BestEffort)
        .handle_access(AccessFs::from_all(NEWEST));
    add_files(handled.ok()?.create().ok()?, grants, sandbox).ok()?.into()
}

fn add_files(
    mut ruleset: RulesetCreated,
    grants: &Grants,
    sandbox: &Sandbox,
) -> Result<RulesetCreated, landlock::RulesetError> {
    let write = AccessFs::from_all(NEWEST) & !BitFlags::from(AccessFs::IoctlDev);
    // Writable paths are readable, too.
    let read = grants.read.difference(&grants.write).map(|path| (path, AccessFs::from_read(NEWEST)));
    let devices = sandbox.files.devices.iter().map(|path| (path, AccessFs::IoctlDev.into()));
    for (path, access) in read.chain(grants.write.iter().map(|path| (path, write)).chain(devices)) {
        if let Some((fd, access)) = open(path, access) {
            ruleset = ruleset.add_rule(PathBeneath::new(fd, access))?;
        }
    }
    Ok(ruleset)
}

/// `None` for what is not there, or what this user may not reach anyway, or where a link has appeared since somebody looked.
fn open(path: &Path, access: BitFlags<AccessFs>) -> Option<(OwnedFd, BitFlags<AccessFs>)> {
    let flags = OFlags::PATH | OFlags::CLOEXEC;
    let fd = rustix::fs::openat2(CWD, path, flags, Mode::empty(), ResolveFlags::NO_SYMLINKS).ok()?;
    let is_dir = FileType::from_raw_mode(rustix::fs::fstat(&fd).ok()?.st_mode) == FileType::Directory;
    Some((fd, if is_dir { access } else { access & AccessFs::from_file(NEWEST) }))
}
