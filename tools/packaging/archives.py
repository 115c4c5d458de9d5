# archives.py - the source archive and the container image of a release.
import os
import shutil
import sys
import tempfile
from pathlib import Path

import inputs
import shell

sys.path.insert(0, str(shell.ROOT / "tools/cmake"))
import page


def write_tar(release, folder, out):
    """Packs the folder reproducibly into out/FOLDER.tar.gz, and returns that path."""
    archive = out / f"{folder.name}.tar.gz"
    shell.run("tar", "--sort=name", "--format=gnu", "--owner=0", "--group=0", "--numeric-owner", "--mode=u+w,go=u-w",
              f"--mtime=@{release.time.timestamp():.0f}", "-I", "gzip -9 --no-name", "-cf", archive, folder.name, cwd=folder.parent)
    return archive


def make_source(release, built, out):
    """Packs the files that git tracks, with the commit and the bundled page of the build folder `built`. Returns the archive."""
    shell.say("the source archive")
    with tempfile.TemporaryDirectory() as folder:
        top = Path(folder, f"katydid-{release.number}")
        for name in shell.run("git", "ls-files", "-z", cwd=shell.ROOT).split("\0")[:-1]:
            if os.path.lexists(shell.ROOT / name):
                (top / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(shell.ROOT / name, top / name, follow_symlinks=False)
        (top / "tools/cmake/commit.txt").write_text((built / "commit.c").read_text().split('"')[1] + "\n")
        bundle = page.shipped_bundle(top / "node/page")
        bundle.parent.mkdir()
        shutil.copy(built / "page/page.c", bundle)
        return write_tar(release, top, out)


def make_busybox_source(release, out):
    """Packs Debian's source packages of the image's busybox and of the glibc in it, as the GPL and LGPL require."""
    binary, library = inputs.find("busybox-static", "amd64"), inputs.find("glibc")
    used = shell.run("dpkg-deb", "-f", inputs.fetch(binary, binary.path, binary.digest), "Built-Using").strip()
    if used != f"glibc (= {library.version})":
        raise shell.Failure(f"busybox-static contains {used}; pin that version in {inputs.LIST.name}")
    with tempfile.TemporaryDirectory() as folder:
        top = shell.empty(Path(folder, "busybox-source"))
        for file in inputs.fetch_source(inputs.find("busybox")) + inputs.fetch_source(library):
            shutil.copy(file, top)
        write_tar(release, top, out)


def make_image(work, release, out):
    """Builds the Containerfile around out/katydid-amd64, into a file for `podman load`. Leaves the host's images alone."""
    shell.say("amd64: the image")
    with tempfile.TemporaryDirectory() as folder:
        context, image = shell.empty(Path(folder, "context")), out / "image-amd64.tar"  # podman 4.3 cannot load it gzipped
        shutil.copy(out / "katydid-amd64", context / "katydid")
        shutil.copy(inputs.get(work, "busybox-static", "amd64") / "usr/bin/busybox", context)
        shutil.copytree(inputs.get(work, "tzdata", "all") / "usr/share/zoneinfo", context / "zoneinfo", symlinks=True)
        shutil.copytree(inputs.get(work, "tzdata-legacy", "all") / "usr/share/zoneinfo", context / "zoneinfo", symlinks=True,
                        dirs_exist_ok=True, ignore=shutil.ignore_patterns("right"))  # names such as US/Eastern
        # vfs and chroot also work inside a container. Newer versions of buildah refuse --timestamp beside SOURCE_DATE_EPOCH.
        buildah = ("env", "-u", "SOURCE_DATE_EPOCH", "buildah", f"--root={folder}/store", f"--runroot={folder}/run", "--storage-driver=vfs")
        shell.run(*buildah, "build", "--isolation=chroot", "--format=docker", f"--timestamp={release.time.timestamp():.0f}",
                  "-f", shell.HERE / "Containerfile", "-t", f"docker-archive:{image}:localhost/katydid:latest", context)
    make_busybox_source(release, out)
