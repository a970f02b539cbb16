"""The images of the test bed. No run packs or unpacks a large layer.

The files that scripts/Containerfile makes are cached as a directory. containerd imports an image with their
configuration and two empty layers. The cache is then mounted on the first, and the programs are copied into the second.
"""

import fcntl
import hashlib
import io
import json
import os
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

from paths import BIN_DIR, CACHE, HERE, PROGRAMS, REPOSITORY
from shell import run

FIRESTEEL = "localhost/firesteel:test"
BUSYBOX = "localhost/busybox:test"
# What the host calls the root of the test bed's user namespace. The cached files belong to the ids from here on.
FIRST_ID = 1_900_000_000
RECIPE = ["scripts/Containerfile", "pyproject.toml", "scripts/install/_firesteel_hook.py"]
BUILT = CACHE / "image"
SNAPSHOTS = Path("/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots")


def build_if_stale():
    """Runs as the real root, outside the namespaces, because pip needs its registry."""
    inputs = [CACHE / "base.release", *(REPOSITORY / name for name in RECIPE)]
    key = digest(b"".join(path.read_bytes() for path in inputs))

    with open(CACHE / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if (BUILT / "key").exists() and (BUILT / "key").read_text() == key:
            return

        print("building the image of scripts/Containerfile, once for each change of that file", file=sys.stderr)
        if BUILT.exists():
            shutil.rmtree(BUILT)
        BUILT.mkdir()
        with tempfile.TemporaryDirectory(dir=BUILT) as scratch:
            build(Path(scratch))
        (BUILT / "key").write_text(key)


def build(scratch):
    # The build runs only `submit`. To compress the others into the wheel would take longer than all the rest.
    programs = scratch / "programs"
    programs.mkdir()
    for name in PROGRAMS:
        shutil.copy(BIN_DIR / name if name == "submit" else shutil.which("false"), programs / name)

    storage = scratch / "storage.conf"
    storage.write_text(f'[storage]\ndriver = "vfs"\ngraphroot = "{scratch}/images"\nrunroot = "{scratch}/run"\n')
    environment = os.environ | {
        "CONTAINERS_STORAGE_CONF": str(storage),
        "BUILDAH_ISOLATION": "chroot",
        "FIRESTEEL_BIN_DIR": str(programs),
    }

    def buildah(*arguments):
        return run("buildah", *arguments, env=environment).strip()

    base = buildah("from", "scratch")
    run("cp", "--archive", f"{CACHE}/base/.", buildah("mount", base))
    buildah("commit", "--quiet", "--rm", base, "localhost/base")
    run(REPOSITORY / "scripts/make-image.sh", FIRESTEEL, "localhost/base", env=environment)

    config = json.loads(buildah("inspect", "--type=image", FIRESTEEL))["OCIv1"]["config"]
    (BUILT / "config.json").write_text(json.dumps(config))
    files = Path(buildah("mount", buildah("from", FIRESTEEL))).rename(BUILT / "files")
    shift_owners(files)


def shift_owners(root):
    for path in [root, *root.rglob("*")]:
        status = path.lstat()
        # A file with several names is met several times.
        if status.st_uid < FIRST_ID:
            os.lchown(path, FIRST_ID + status.st_uid, FIRST_ID + status.st_gid)


def load():
    """Gives both images to the running containerd, and returns the directory of the image's five programs."""
    busybox = (CACHE / "base/bin/busybox").read_bytes()
    commands = set(run(CACHE / "base/bin/busybox", "--list").split()) - {"busybox"}
    layer = archive({"bin/busybox": busybox}, links={f"bin/{name}": "busybox" for name in commands})
    # It is also the image of each pod's sandbox, which only waits.
    import_image(BUSYBOX, {"Env": ["PATH=/bin"], "Cmd": ["sleep", "infinity"]}, [layer])

    config = json.loads((BUILT / "config.json").read_text())
    import_image(FIRESTEEL, config, [archive({"lower": b""}), archive({"upper": b""})])
    run("mount", "--bind", BUILT / "files", snapshot_with("lower"))

    upper = snapshot_with("upper")
    for source, name in current_files():
        make_directory(upper, name.parent)
        shutil.copy(source, upper / name)
    return upper / "opt/firesteel/bin"


def current_files():
    """Yields what may be newer than the cache, with its path in the image."""
    for name in PROGRAMS:
        yield BIN_DIR / name, Path("opt/firesteel/bin", name)

    (package,) = (BUILT / "files").glob("opt/firesteel/lib/*/site-packages/firesteel")
    trees = {
        HERE / "jobs": Path("opt/spark/jobs"),
        REPOSITORY / "engine/python/firesteel": package.relative_to(BUILT / "files"),
    }
    for tree, directory in trees.items():
        for source in tree.rglob("*"):
            name = directory / source.relative_to(tree)
            cached = BUILT / "files" / name
            # An unchanged module keeps its bytecode.
            if source.is_file() and not (cached.exists() and cached.read_bytes() == source.read_bytes()):
                yield source, name


def make_directory(upper, name):
    """The upper layer decides a directory's owner and mode, so they are copied from the cache."""
    for directory in [*reversed(name.parents), name]:
        (upper / directory).mkdir(exist_ok=True)
        if (BUILT / "files" / directory).exists():
            status = (BUILT / "files" / directory).stat()
            os.chown(upper / directory, status.st_uid, status.st_gid)
            os.chmod(upper / directory, status.st_mode)


def snapshot_with(marker):
    (path,) = SNAPSHOTS.glob(f"*/fs/{marker}")
    path.unlink()
    return path.parent


def import_image(name, config, layers):
    description = {
        "os": "linux",
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine],
        "config": config,
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest(layer)}" for layer in layers]},
    }
    files = {f"{index}/layer.tar": layer for index, layer in enumerate(layers)}
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": list(files)}]
    files |= {"config.json": json.dumps(description).encode(), "manifest.json": json.dumps(manifest).encode()}

    with tempfile.NamedTemporaryFile() as file:
        file.write(archive(files))
        file.flush()
        run("ctr", "--namespace=k8s.io", "images", "import", file.name)


def archive(files, links=None):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            member.mode = 0o755
            tar.addfile(member, io.BytesIO(content))

        for name, target in (links or {}).items():
            member = tarfile.TarInfo(name)
            member.type = tarfile.SYMTYPE
            member.linkname = target
            tar.addfile(member)
    return buffer.getvalue()


def digest(content):
    return hashlib.sha256(content).hexdigest()
