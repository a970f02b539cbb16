//! System calls that an application has no use for and an attacker has.
//!
//! A deny-list: what it does not name is allowed, so that programs that nobody has thought of run. Refused calls fail with
//! EPERM, as they would for want of a right; `clone3` with ENOSYS, because its flags lie in memory where a filter cannot look:
//! the C library then uses `clone`.

use crate::sandbox::facts::LANDLOCK_TRUNCATE;
use crate::sandbox::spec::Sandbox;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter, SeccompRule,
    TargetArch, sock_filter,
};
use std::collections::BTreeMap;

const REFUSED: &[libc::c_long] = &[
    // Other views of the machine.
    libc::SYS_unshare,
    libc::SYS_setns,
    libc::SYS_mount,
    libc::SYS_umount2,
    libc::SYS_pivot_root,
    libc::SYS_chroot,
    libc::SYS_move_mount,
    libc::SYS_open_tree,
    libc::SYS_fsopen,
    libc::SYS_fsconfig,
    libc::SYS_fsmount,
    libc::SYS_fspick,
    libc::SYS_mount_setattr,
    libc::SYS_open_by_handle_at,
    // Into other processes.
    libc::SYS_ptrace,
    libc::SYS_process_vm_readv,
    libc::SYS_process_vm_writev,
    libc::SYS_process_madvise,
    libc::SYS_pidfd_getfd,
    libc::SYS_kcmp,
    // Large kernel interfaces with a history of holes.
    libc::SYS_io_uring_setup,
    libc::SYS_io_uring_enter,
    libc::SYS_io_uring_register,
    libc::SYS_bpf,
    libc::SYS_perf_event_open,
    libc::SYS_userfaultfd,
    libc::SYS_keyctl,
    libc::SYS_add_key,
    libc::SYS_request_key,
    libc::SYS_vhangup,
    // The machine itself.
    libc::SYS_kexec_load,
    libc::SYS_kexec_file_load,
    libc::SYS_init_module,
    libc::SYS_finit_module,
    libc::SYS_delete_module,
    libc::SYS_reboot,
    libc::SYS_swapon,
    libc::SYS_swapoff,
    libc::SYS_acct,
    libc::SYS_quotactl,
    libc::SYS_quotactl_fd,
    libc::SYS_syslog,
    libc::SYS_sethostname,
    libc::SYS_setdomainname,
    libc::SYS_settimeofday,
    libc::SYS_clock_settime,
    libc::SYS_clock_adjtime,
    libc::SYS_adjtimex,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_ioperm,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_iopl,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_modify_ldt,
];
const NAMESPACES: [i32; 7] = [
    libc::CLONE_NEWNS,
    libc::CLONE_NEWUSER,
    libc::CLONE_NEWPID,
    libc::CLONE_NEWNET,
    libc::CLONE_NEWIPC,
    libc::CLONE_NEWUTS,
    libc::CLONE_NEWCGROUP,
];

/// The calls that would get past Landlock in a confined sandbox.
pub fn beyond_landlock(sandbox: &Sandbox, landlock_abi: u32) -> Vec<libc::c_long> {
    let mut calls = Vec::new();
    if sandbox.files.data_dirs.is_some() {
        calls.extend((landlock_abi < LANDLOCK_TRUNCATE).then_some(libc::SYS_truncate));
        // A watch tells the names in a directory that cannot be listed, such as that of another application's sockets.
        calls.extend(
            [libc::SYS_inotify_add_watch, libc::SYS_fanotify_mark].into_iter().filter(|_| !sandbox.mounts),
        );
    }
    calls
}

/// Both programs, compiled, with `more` refused calls. To be made before the fork.
pub fn programs(more: &[libc::c_long]) -> Result<[BpfProgram; 2], String> {
    compile(more).map_err(|error| error.to_string())
}

fn compile(more: &[libc::c_long]) -> Result<[BpfProgram; 2], seccompiler::BackendError> {
    let arch = TargetArch::try_from(std::env::consts::ARCH)?;
    let mut refused: BTreeMap<i64, Vec<SeccompRule>> =
        REFUSED.iter().chain(more).map(|call| (*call, Vec::new())).collect();
    let namespaces = NAMESPACES.iter().map(|flag| {
        let flag = *flag as u64;
        let op = SeccompCmpOp::MaskedEq(flag);
        SeccompRule::new(vec![SeccompCondition::new(0, SeccompCmpArgLen::Dword, op, flag)?])
    });
    refused.insert(libc::SYS_clone, namespaces.collect::<Result<_, _>>()?);
    // Types characters into the terminal of whoever started the cluster.
    let op = SeccompCmpOp::Eq;
    let inject = SeccompCondition::new(1, SeccompCmpArgLen::Dword, op, libc::TIOCSTI)?;
    refused.insert(libc::SYS_ioctl, vec![SeccompRule::new(vec![inject])?]);
    let filter = |calls: BTreeMap<i64, Vec<SeccompRule>>, errno: i32| {
        let denied = SeccompAction::Errno(errno as u32);
        BpfProgram::try_from(SeccompFilter::new(calls, SeccompAction::Allow, denied, arch)?)
    };
    let mut first = filter(refused, libc::EPERM)?;
    if cfg!(target_arch = "x86_64") {
        first.splice(0..0, no_x32());
    }
    Ok([first, filter([(libc::SYS_clone3, Vec::new())].into(), libc::ENOSYS)?])
}

/// On x86-64 every call has a second number, of the x32 interface, by which it would slip through a list.
fn no_x32() -> [sock_filter; 3] {
    const X32_BIT: u32 = 0x4000_0000;
    let statement = |code: u32, jt, jf, k| sock_filter { code: code as u16, jt, jf, k };
    [
        // The number is the first word of what a filter is given.
        statement(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0, 0),
        statement(libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K, 0, 1, X32_BIT),
        statement(libc::BPF_RET | libc::BPF_K, 0, 0, libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32),
    ]
}

/// For good, and for everything that this process starts. Needs `no_new_privs`.
pub fn restrict(programs: &[BpfProgram; 2]) -> Result<(), String> {
    programs
        .iter()
        .try_for_each(|program| seccompiler::apply_filter(program).map_err(|error| error.to_string()))
}
