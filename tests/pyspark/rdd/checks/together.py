"""together.py DIRECTORY SCRIPT…: runs scripts in one process, each with a directory of its own, and a line before each."""

import os
import runpy
import sys

_, directory, *scripts = sys.argv
for script in scripts:
    name = os.path.basename(script)
    print("==", name)
    sys.argv = [script, os.path.join(directory, name.removesuffix(".py"))]
    os.mkdir(sys.argv[1])
    variables = runpy.run_path(script, run_name="__main__")
    # The next script may make a context of its own.
    (variables.get("sc") or variables["spark"]).stop()
