# page.py - fetches the libraries of the web page, and bundles the page into a C file.
#
#   page.py fetch SOURCE FOLDER     unpacks the packages of SOURCE/package-lock.json into FOLDER/node_modules
#   page.py bundle SOURCE FOLDER    writes FOLDER/page.c
#
# npm maintains the lock file, but the build needs neither npm nor node: esbuild is a native program, and installing
# Debian's npm takes as long as all other packages of the build together. No script of a package runs.
# The source archive of a release contains page.c, which is used as long as the page's files are unchanged.
import base64
import concurrent.futures
import hashlib
import io
import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import urllib.request

NPM_CPUS = {"x86_64": "x64", "aarch64": "arm64", "armv.*": "arm", "i.86": "ia32", "ppc64le": "ppc64", "loongarch64": "loong64"}
CPU = next((cpu for machine, cpu in NPM_CPUS.items() if re.fullmatch(machine, platform.machine())), platform.machine())
ESBUILD = f"node_modules/@esbuild/linux-{CPU}/bin/esbuild"
ESBUILD_OPTIONS = ("--bundle", "--splitting", "--chunk-names=[name]", "--minify", "--format=esm", "--target=es2020,safari15",
                   "--jsx=automatic", "--jsx-import-source=preact", "--footer:js=/* Third-party licences: licenses.txt */",
                   "--log-level=warning")
TYPES = {".html": "text/html; charset=utf-8", ".svg": "image/svg+xml", ".txt": "text/plain; charset=utf-8",
         ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8"}


def locked_packages(source):
    """Returns the lock file's entries for this machine, by their path: node_modules/NAME."""
    packages = json.loads((source / "package-lock.json").read_bytes())["packages"]
    return {path: entry for path, entry in packages.items()
            if path and "linux" in entry.get("os", ["linux"]) and CPU in entry.get("cpu", [CPU])}


def find_registry():
    """Returns the URL of the registry that npm would use."""
    url = os.environ.get("npm_config_registry") or os.environ.get("NPM_CONFIG_REGISTRY")
    if not url and shutil.which("npm"):
        url = subprocess.run(["npm", "config", "get", "registry"], capture_output=True, text=True, check=False).stdout.strip()
    return (url or "https://registry.npmjs.org").rstrip("/")


def fetch_package(registry, folder, path, entry):
    """Downloads one package unless it is there, and unpacks its plain files if its hash is that of the lock file."""
    target, name = (folder / path).resolve(), path.rpartition("node_modules/")[2]
    stamp = target / ".integrity"
    if stamp.exists() and stamp.read_text() == entry["integrity"]:
        return
    url = f"{registry}/{name}/-/{name.rpartition('/')[2]}-{entry['version']}.tgz"
    try:
        with urllib.request.urlopen(url, timeout=10) as response:
            data = response.read()
    except OSError as error:
        sys.exit(f"cannot download {url}: {getattr(error, 'reason', error)}")
    if "sha512-" + base64.b64encode(hashlib.sha512(data).digest()).decode() != entry["integrity"]:
        sys.exit(f"{url} does not have the hash that package-lock.json names")
    shutil.rmtree(target, ignore_errors=True)
    with tarfile.open(fileobj=io.BytesIO(data)) as archive:
        for member in filter(tarfile.TarInfo.isfile, archive):
            file = (target / member.name.partition("/")[2]).resolve()
            if target not in file.parents:
                sys.exit(f"{url} has a file outside its folder: {member.name}")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(archive.extractfile(member).read())
            file.chmod(0o755 if member.mode & 0o100 else 0o644)
    stamp.write_text(entry["integrity"])


def shipped_bundle(source):
    """Returns where a source archive has page.c. The name is a hash of the inputs, so an edited page never gets a stale bundle."""
    files = [pathlib.Path(__file__), *sorted(filter(pathlib.Path.is_file, source.rglob("*")))]
    digest = hashlib.sha256(b"".join(hashlib.sha256(file.read_bytes()).digest() for file in files))
    return source.parents[1] / "bundled" / f"page-{digest.hexdigest()[:16]}.c"


def fetch_all(source, folder):
    registry = find_registry()
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda package: fetch_package(registry, folder, *package), locked_packages(source).items()))
    if not (folder / ESBUILD).exists():
        sys.exit(f"esbuild has no program for {platform.machine()}")


def fetch(source, folder):
    folder.mkdir(parents=True, exist_ok=True)
    if not shipped_bundle(source).exists():
        fetch_all(source, folder)


def licences(source, folder):
    """Returns the licence texts of all packages that are bundled into the page."""
    return b"".join(f"==== {path.replace('node_modules/', '')} {entry['version']} ====\n\n".encode() +
                    (folder / path / "LICENSE").read_bytes() + b"\n"
                    for path, entry in locked_packages(source).items() if not entry.get("dev"))


def run_esbuild(source, folder):
    """Returns, by name, page.js, page.css, and one file for each module that is loaded with import()."""
    with tempfile.TemporaryDirectory(dir=folder) as output:
        if subprocess.run([folder / ESBUILD, "page.jsx", f"--outdir={output}", *ESBUILD_OPTIONS], cwd=source,
                          env={**os.environ, "NODE_PATH": str(folder / "node_modules")}, check=False).returncode:
            sys.exit(1)  # esbuild has printed the error
        return {path.name: path.read_bytes() for path in sorted(pathlib.Path(output).iterdir())}


def bundle(source, folder):
    shipped = shipped_bundle(source)
    if shipped.exists():
        shutil.copyfile(shipped, folder / "page.c")
        return
    if shipped.parent.exists():  # the page of an archive was edited, perhaps after fetch()
        fetch_all(source, folder)
    plain = {name: (source / name).read_bytes() for name in ("index.html", "icon.svg")}
    # The gzip program gives reproducible output; that of zlib depends on its version and on the CPU.
    packed = {name: subprocess.check_output(["gzip", "-9", "--no-name"], input=data)
              for name, data in {"licenses.txt": licences(source, folder), **run_esbuild(source, folder)}.items()}
    lines, rows = ['#include "node/io/http/assets.h"'], []
    for index, (name, data) in enumerate({**plain, **packed}.items()):
        numbers = ",\n".join(",".join(map(str, data[at:at + 32])) for at in range(0, len(data), 32))
        lines.append(f"static const uint8_t DATA_{index}[] = {{{numbers}}};")
        rows.append(f'{{"/{name.replace("index.html", "")}", "{TYPES[os.path.splitext(name)[1]]}", '
                    f'{json.dumps(name in packed)}, {{DATA_{index}, sizeof DATA_{index}}}}},')
    (folder / "page.c").write_text("\n".join([*lines, "const struct asset assets_all[] = {", *rows, "{0}};\n"]))


if __name__ == "__main__":
    {"fetch": fetch, "bundle": bundle}[sys.argv[1]](*(pathlib.Path(path).resolve() for path in sys.argv[2:]))
