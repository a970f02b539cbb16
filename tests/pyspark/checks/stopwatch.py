"""Wall time and processor time of a piece of a script, here in client mode and on Spark in local mode."""

import contextlib
import glob
import os
import time

APPLICATION = os.environ.get("FIRESTEEL_APPLICATION_ID", "none").encode()


def _processes():
    """For each pid its command, its parent, and the seconds that it and its ended children have used."""
    found = {}
    for directory in glob.glob("/proc/[0-9]*"):
        pid = int(directory[6:])
        with contextlib.suppress(OSError), open(f"{directory}/cmdline", "rb") as command:
            with open(f"{directory}/stat") as stat:
                numbers = stat.read().rpartition(") ")[2].split()
            # The clock that `clock_getcpuclockid` names counts nanoseconds; the children's time comes in ticks.
            own = time.clock_gettime(~pid << 3 | 2)
            children = (int(numbers[13]) + int(numbers[14])) / os.sysconf("SC_CLK_TCK")
            found[pid] = command.read(), int(numbers[1]), own + children
    return found


def _now():
    processes, used = _processes(), {"engine": 0, "python": 0}

    def is_engine(pid):
        command, parent, _ = processes[pid]
        is_ours = b"firesteel-engine\0executor" in command and APPLICATION in command
        return is_ours or (b"SparkSubmit" in command and parent == os.getpid())

    for pid, (_, above, seconds) in processes.items():
        while above in processes and not is_engine(above):
            above = processes[above][1]
        if is_engine(pid) or above in processes:
            used["engine" if is_engine(pid) else "python"] += seconds
    return used


def drivers_cpu_seconds():
    return time.clock_gettime(~os.getppid() << 3 | 2) if "FIRESTEEL_APPLICATION_ID" in os.environ else 0


def applications_cpu_seconds(application: str) -> float:
    """Of the driver and the executors of an application in cluster mode."""
    return sum(seconds for command, _, seconds in _processes().values() if application.encode() in command)


def timed(work):
    """What `work` returns; its `seconds`; and those of processors: `engine` for executors or the JVM, `python` below them."""
    before, begin = _now(), time.perf_counter()
    result, seconds = work(), time.perf_counter() - begin
    return result, {"seconds": seconds} | {name: used - before[name] for name, used in _now().items()}
