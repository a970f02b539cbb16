"""What this package needs of the operating system beyond POSIX: the counterpart of the crate `firesteel-os`."""

from __future__ import annotations

import contextlib
import os
import sys
import tempfile
import weakref

USES_LINUX_FORMS = sys.platform == "linux" and "FIRESTEEL_TEST_PORTABLE" not in os.environ
# Of macOS's <sys/proc_info.h>.
PROC_PIDTASKINFO = 4


class SocketDirectory:
    """A short `path` to a directory, valid until `close`. A socket's address has only about 100 bytes."""

    def __init__(self, directory: str) -> None:
        self._release: weakref.finalize[..., SocketDirectory]
        if USES_LINUX_FORMS:
            descriptor = os.open(directory, os.O_PATH)
            self.path = f"/proc/self/fd/{descriptor}"
            self._release = weakref.finalize(self, os.close, descriptor)
            # Other exit handlers may still connect.
            self._release.atexit = False
        else:
            # Not in TMPDIR, which is long on macOS.
            self.path = os.path.join(tempfile.mkdtemp(prefix="firesteel-", dir="/tmp"), "link")
            os.symlink(os.path.abspath(directory), self.path)
            self._release = weakref.finalize(self, _remove_link, self.path, os.getpid())

    def close(self) -> None:
        self._release()


def _remove_link(link: str, owner: int) -> None:
    # A forked child leaves its parent's link alone.
    if os.getpid() == owner:
        with contextlib.suppress(OSError):
            os.unlink(link)
            os.rmdir(os.path.dirname(link))


def resident_bytes() -> int:
    """The present size of this process. POSIX knows only the peak, by which each task would get a higher limit."""
    if sys.platform == "darwin":
        return _resident_bytes_on_macos()

    with open("/proc/self/statm", "rb", buffering=0) as file:
        return int(file.read(128).split()[1]) * os.sysconf("SC_PAGE_SIZE")


def _resident_bytes_on_macos() -> int:
    import ctypes

    # `struct proc_taskinfo` has 96 bytes, and begins with the virtual and the resident size.
    task_info = (ctypes.c_uint64 * 12)()
    proc_pidinfo = ctypes.CDLL(None, use_errno=True).proc_pidinfo
    if proc_pidinfo(os.getpid(), PROC_PIDTASKINFO, ctypes.c_uint64(0), task_info, ctypes.sizeof(task_info)) <= 0:
        raise OSError(ctypes.get_errno(), "proc_pidinfo does not tell the size of this process")
    return int(task_info[1])


def proc_directory() -> str:
    """This process's directory in Linux's /proc, which may count in another namespace than its process id."""
    return os.path.realpath("/proc/self") if USES_LINUX_FORMS else ""


def volunteer_for_oom_killer() -> None:
    if USES_LINUX_FORMS:
        with contextlib.suppress(OSError), open("/proc/self/oom_score_adj", "w", encoding="ascii") as score:
            score.write("1000")
