# deb.py - builds the Debian package from the static binary, the files of `cmake --install` and those in debian/.
import collections
import datetime
import email.utils
import gzip
import hashlib
import os
import re
import shutil

import contents
import cross
import shell

FILES = shell.HERE / "debian"
COPYRIGHT = """katydid: Copyright {year} its maintainers. Licensed under the Apache License, Version 2.0;
on Debian systems its text is in /usr/share/common-licenses/Apache-2.0.

The program has these libraries in it:

"""

Release = collections.namedtuple("Release", "number version time maintainer")


def find_release():
    """Returns the version, time and maintainer, from the last commit unless SOURCE_DATE_EPOCH and DEBEMAIL are set.
    A later time gives a higher version."""
    def ask(variable, placeholders):
        try:
            return os.environ.get(variable) or shell.run("git", "log", "-1", f"--format={placeholders}", cwd=shell.ROOT)
        except (shell.Failure, FileNotFoundError):
            raise shell.Failure("not a git checkout: set the build time and the maintainer with "
                                "SOURCE_DATE_EPOCH=SECONDS DEBEMAIL='NAME <ADDRESS>'") from None
    time = datetime.datetime.fromtimestamp(int(ask("SOURCE_DATE_EPOCH", "%ct")), datetime.timezone.utc)
    number = re.search(r"katydid VERSION (\S+)", (shell.ROOT / "CMakeLists.txt").read_text())[1]
    return Release(number, f"{number}+{time:%Y%m%d.%H%M%S}", time, ask("DEBEMAIL", "%an <%ae>").strip())


def compress(path):
    path.with_name(f"{path.name}.gz").write_bytes(gzip.compress(path.read_bytes(), 9, mtime=0))
    path.unlink()


def add_documents(work, release, target, top):
    folder = top / "usr/share/doc/katydid"
    (folder / "changelog").write_text(
        f"katydid ({release.version}) unstable; urgency=medium\n\n  * Snapshot of the source tree.\n\n"
        f" -- {release.maintainer}  {email.utils.format_datetime(release.time)}\n")
    for path in [*filter(os.path.isfile, folder.iterdir()), *top.glob("usr/share/man/man1/*")]:
        compress(path)
    (folder / "copyright").write_text(COPYRIGHT.format(year=release.time.year) + contents.libraries_text(work, target))
    (top / "usr/share/lintian/overrides").mkdir(parents=True)
    shutil.copyfile(FILES / "lintian-overrides", top / "usr/share/lintian/overrides/katydid")


def add_control(release, target, top):
    files = sorted(path for path in top.rglob("*") if path.is_file())
    folder = shell.empty(top / "DEBIAN")
    (folder / "md5sums").write_text("".join(
        f"{hashlib.md5(path.read_bytes()).hexdigest()}  {path.relative_to(top)}\n" for path in files))
    (folder / "control").write_text((FILES / "control").read_text().format(
        version=release.version, architecture=target.name, maintainer=release.maintainer,
        size_kb=sum(-(-path.stat().st_size // 1024) for path in files), sources=contents.sources_text(target)))
    for name in ("postinst", "prerm", "postrm"):
        shutil.copyfile(FILES / name, folder / name)
        (folder / name).chmod(0o755)


def make(work, release, target, out):
    """Builds the package. Returns its path and the path of the binary in it."""
    built, top = cross.build(work, target, "documents"), shell.empty(work / target.name / "deb")
    shell.run("cmake", "--install", built, DESTDIR=str(top))
    shell.run(cross.LLVM / "llvm-strip", "--remove-section=.comment", top / "usr/bin/katydid")
    (top / "usr/share/zsh/site-functions").rename(top / "usr/share/zsh/vendor-completions")
    add_documents(work, release, target, top)
    add_control(release, target, top)
    for path in [top, *top.rglob("*")]:
        os.utime(path, (release.time.timestamp(),) * 2)
    package = out / f"katydid_{release.version}_{target.name}.deb"
    shell.run("dpkg-deb", "--root-owner-group", "-Zxz", "--threads-max=1", "--build", top, package)
    return package, top / "usr/bin/katydid"
