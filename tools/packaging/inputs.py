# inputs.py - fetches the third-party inputs of the static binaries: Debian packages, pinned by version and hash.
#
# inputs.txt lists them. A source package is pinned by its .dsc, which has the hashes of its other files, and is
# unpacked with Debian's patches applied. Hashes are verified before unpacking, so the mirror need not be trusted.
import collections
import os
import re
import tempfile
import urllib.request
from pathlib import Path

import shell

SUITE = "trixie"
ARCHIVE = "http://deb.debian.org/debian"
MIRROR = os.environ.get("KATYDID_MIRROR", ARCHIVE)
SNAPSHOT = "http://snapshot.debian.org/archive/debian"  # has versions that a point release has replaced
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
LIST = shell.HERE / "inputs.txt"
DOWNLOADS = shell.ROOT / "build" / "downloads"

Input = collections.namedtuple("Input", "name architecture version seen digest path")


def read():
    return [Input(*line.split()) for line in LIST.read_text().splitlines() if line and not line.startswith("#")]


def find(name, architecture="source"):
    return next(item for item in read() if (item.name, item.architecture) == (name, architecture))


def fetch(item, path, digest):
    """Downloads `path` from the Debian archive unless it is cached, verifies its hash and returns the local file."""
    file, reasons = DOWNLOADS / Path(path).name, []
    if file.exists() and shell.digest_of(file) == digest:
        return file
    DOWNLOADS.mkdir(parents=True, exist_ok=True)
    for address in (f"{MIRROR}/{path}", f"{SNAPSHOT}/{item.seen}/{path}"):
        try:
            with urllib.request.urlopen(address, timeout=120) as answer:
                file.write_bytes(answer.read())
        except OSError as error:
            reasons.append(f"{address}: {error}")
            continue
        if shell.digest_of(file) == digest:
            return file
        file.unlink()
        raise shell.Failure(f"{address} does not have the SHA-256 {digest}; try another KATYDID_MIRROR")
    raise shell.Failure(f"{'; '.join(reasons)}; if Debian has replaced it, run: tools/package --update")


def files_in(text):
    """Returns (hash, name) for each file listed in a .dsc or in an entry of the Sources index."""
    block = re.search(r"^Checksums-Sha256: *\n((?: .*\n)+)", text, re.MULTILINE)[1]
    return [(digest, name) for digest, _, name in map(str.split, block.splitlines())]


def fetch_source(item):
    """Returns the local files of a source package."""
    file = fetch(item, item.path, item.digest)
    return [file, *(fetch(item, f"{Path(item.path).parent}/{name}", digest) for digest, name in files_in(file.read_text()))]


def unpack(item, folder):
    file = fetch(item, item.path, item.digest)
    if item.architecture != "source":
        shell.run("dpkg-deb", "-x", file, folder)
        return
    fetch_source(item)
    folder.rmdir()
    shell.run("dpkg-source", "--no-check", "--no-copy", "-x", file, folder)  # the hashes were just checked


def get(work, name, architecture="source"):
    """Returns the directory of the unpacked package, fetching it if necessary."""
    item = find(name, architecture)
    folder = work / "inputs" / (name if architecture == "source" else f"{name}-{architecture}")
    return shell.make_once(folder, item.digest, lambda folder: unpack(item, folder))


# ---- updating to newer versions ----

def field(text, name):
    return re.search(rf"^{name}: (.*)", text, re.MULTILINE)[1]


def newest(apt, item, seen):
    if item.architecture == "source":
        entries = shell.run("apt-cache", *apt, "showsrc", "--only-source", item.name)
    else:
        entries = shell.run("apt-cache", *apt, "show", f"{item.name}:{item.architecture}")
    text = None
    for entry in entries.strip().split("\n\n"):
        if not text or os.spawnlp(os.P_WAIT, "dpkg", "dpkg", "--compare-versions", field(entry, "Version"), "gt",
                                  field(text, "Version")) == 0:
            text = entry + "\n"
    # Follow the meta-package to the versioned one
    if item.name.startswith("linux-image-") and "(meta-package)" in text:
        return newest(apt, item._replace(name=field(text, "Depends").split()[0]), seen)._replace(name=item.name)
    if item.architecture == "source":
        digest, name = next(file for file in files_in(text) if file[1].endswith(".dsc"))
        path = f"{field(text, 'Directory')}/{name}"
    else:
        digest, path = field(text, "SHA256"), field(text, "Filename")
    if digest == item.digest:
        return item
    print(f"{item.name} ({item.architecture}): {item.version} -> {field(text, 'Version')}")
    return item._replace(version=field(text, "Version"), seen=seen, digest=digest, path=path)


def update(seen):
    """Rewrites inputs.txt from Debian's signed indexes, using apt with private state directories."""
    items = read()
    architectures = ",".join(sorted({item.architecture for item in items} - {"source", "all"}))
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        Path(folder, "sources.list").write_text("".join(
            f"{kind} [signed-by={KEYRING}] {MIRROR} {SUITE} main\n" for kind in ("deb", "deb-src")))
        Path(folder, "lists").mkdir()
        apt = [f"-o{option}" for option in (
            f"Dir::Etc::SourceList={folder}/sources.list", "Dir::Etc::SourceParts=/dev/null", f"Dir::Cache={folder}",
            "Dir::Cache::pkgcache=pkgcache.bin", f"Dir::State::Lists={folder}/lists", "Dir::State::status=/dev/null",
            f"APT::Architectures={architectures}", "Acquire::Languages=none", "Acquire::GzipIndexes=false")]
        shell.run("apt-get", *apt, "update", "--error-on=any")
        items = [newest(apt, item, seen) for item in items]
    comments = [line for line in LIST.read_text().splitlines() if line.startswith("#")]
    LIST.write_text("\n".join(comments + [" ".join(item) for item in items]) + "\n")
