"""Scales CPU seconds to those of the reference machine, a Xeon of 2.0 GHz. Machines differ by 40 %."""

import os
import subprocess
import threading
from pathlib import Path
from statistics import median

# What calibrate.rs takes there, beside the tests.
REFERENCE_SECONDS = 3.37
PAUSE_SECONDS = 60
MIN_SAMPLES = 5


class Calibration:
    """Times a fixed loop now and then while the tests run, because a shared machine changes its pace."""

    def __init__(self, scratch: Path) -> None:
        self.program = scratch / "calibrate"
        source = Path(__file__).with_name("calibrate.rs")
        subprocess.run(["rustc", "--edition=2024", "-Copt-level=1", "-o", self.program, source], check=True)

        self.samples: list[float] = []
        self.has_ended = threading.Event()
        self.sampler = threading.Thread(target=self.sample_until_the_end, daemon=True)
        self.sampler.start()

    def sample(self) -> None:
        _, _, usage = os.wait4(os.posix_spawn(self.program, [str(self.program)], {}), 0)
        self.samples.append(usage.ru_utime + usage.ru_stime)

    def sample_until_the_end(self) -> None:
        while not self.has_ended.wait(PAUSE_SECONDS):
            self.sample()

    def finish(self) -> float:
        """Returns the reference machine's seconds for one of this machine."""
        self.has_ended.set()
        self.sampler.join()
        while len(self.samples) < MIN_SAMPLES:
            self.sample()
        return REFERENCE_SECONDS / median(self.samples)
