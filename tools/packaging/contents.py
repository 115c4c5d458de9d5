# contents.py - lists the components of a static binary, as licence texts and as a CycloneDX SBOM.
import base64
import json
import sys

import cross
import inputs
import shell

sys.path.insert(0, str(shell.ROOT / "tools/cmake"))
import page

# Maps a source package to (SPDX licence, files that must be shipped with a binary). A source file listed here has its
# own licence terms, which are taken from its first comment.
LICENCES = {
    "musl": ("MIT AND BSD-2-Clause", ("COPYRIGHT", "src/string/arm/memcpy.S")),
    "sqlite3": ("blessing", ("LICENSE.md",)),
    "libuv1": ("MIT AND BSD-2-Clause AND ISC",
               ("LICENSE", "LICENSE-extra", "include/uv/tree.h", "src/heap-inl.h", "src/idna.c", "src/inet.c")),
    "libsodium": ("ISC AND BSD-2-Clause AND CC0-1.0", ("LICENSE", "debian/copyright")),
    "protobuf-c": ("BSD-2-Clause", ("LICENSE",)),
    "libyaml": ("MIT", ("License",)),
    "jansson": ("MIT", ("LICENSE", "src/memory.c")),
    "libzstd": ("BSD-3-Clause", ("LICENSE",)),
    "uthash": ("BSD-1-Clause", ("LICENSE",)),
    "node-undici": ("MIT", ("llhttp/LICENSE-MIT",)),
}
# Source packages of which only one component is used.
COMPONENTS = {"node-undici": "llhttp"}
assert set(LICENCES) == {"musl", *cross.LIBRARIES}
# These licences place no conditions on programs built with them.
LIBGCC, KERNEL_HEADERS = "GPL-3.0-or-later WITH GCC-exception-3.1", "GPL-2.0-only WITH Linux-syscall-note"


def title_of(name):
    return f"{COMPONENTS[name]} from {name}" if name in COMPONENTS else name


def notice_in(path):
    text = path.read_text().strip()
    if path.suffix not in (".c", ".h", ".S"):
        return text
    comment = text[:text.index("*/") + 2]
    if "Copyright" not in comment:
        raise shell.Failure(f"{path} no longer starts with its licence; find the licence and update {__file__}")
    return f"{path.name}:\n{comment}"


def page_libraries():
    """Returns the lock-file entries of the npm packages that are bundled into the page, by name."""
    packages = json.loads((shell.ROOT / "node/page/package-lock.json").read_text())["packages"]
    return {path.rpartition("node_modules/")[2]: entry for path, entry in packages.items() if path and not entry.get("dev")}


def libraries_text(work, target):
    parts, folder = [], work / target.name / "katydid/page"
    page.fetch_all(shell.ROOT / "node/page", folder)  # a build from the source archive has not needed them
    for name, entry in page_libraries().items():
        parts.append(f"==== {name} {entry['version']}: {entry['license']} ====")
        parts.append(notice_in(folder / "node_modules" / name / "LICENSE"))
    for name, (licence, files) in LICENCES.items():
        parts.append(f"==== {title_of(name)} {inputs.find(name).version}: {licence} ====")
        parts += [notice_in(inputs.get(work, name) / file) for file in files]
    return "\n\n".join(parts) + "\n"


def licences_text(work, target):
    return f"==== katydid: Apache-2.0 ====\n\n{(shell.ROOT / 'LICENSE').read_text()}\n{libraries_text(work, target)}"


def sources_text(target):
    """Returns the source packages and their versions in the syntax of a Debian control field."""
    versions = {name: inputs.find(name).version for name in LICENCES}
    versions["gcc-14"] = inputs.find(cross.LIBGCC, target.libgcc).version
    return ", ".join(f"{name} (= {version})" for name, version in sorted(versions.items()))


def component_of(item, licence):
    purl = f"pkg:deb/debian/{item.name}@{item.version.replace('+', '%2B')}?arch={item.architecture}&distro={inputs.SUITE}"
    return {"type": "library", "bom-ref": item.name, "name": title_of(item.name), "version": item.version,
            "purl": purl, "licenses": [{"expression": licence}],
            "externalReferences": [{"type": "distribution", "url": f"{inputs.ARCHIVE}/{item.path}",
                                    "hashes": [{"alg": "SHA-256", "content": item.digest}]}]}


def page_component_of(name, entry):
    digest = base64.b64decode(entry["integrity"].removeprefix("sha512-")).hex()
    return {"type": "library", "bom-ref": name, "name": name, "version": entry["version"],
            "purl": f"pkg:npm/{name.replace('@', '%40')}@{entry['version']}", "licenses": [{"expression": entry["license"]}],
            "hashes": [{"alg": "SHA-512", "content": digest}]}


def sbom_text(release, target, binary):
    components = [component_of(inputs.find(name), licence) for name, (licence, _) in LICENCES.items()]
    components += [component_of(inputs.find(cross.LIBGCC, target.libgcc), LIBGCC),
                   component_of(inputs.find(cross.KERNEL_HEADERS, "all"), KERNEL_HEADERS)]
    components += [page_component_of(name, entry) for name, entry in page_libraries().items()]
    program = {"type": "application", "bom-ref": "katydid", "name": binary.name, "version": release.version,
               "licenses": [{"expression": "Apache-2.0"}],
               "hashes": [{"alg": "SHA-256", "content": shell.digest_of(binary)}]}
    tools = [{"type": "application", "name": name, "version": version} for name, version in cross.versions().items()]
    return json.dumps({
        "bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
        "metadata": {"timestamp": release.time.strftime("%Y-%m-%dT%H:%M:%SZ"), "tools": {"components": tools},
                     "component": program},
        "components": components,
        "dependencies": [{"ref": "katydid", "dependsOn": [component["bom-ref"] for component in components]}],
    }, indent=2) + "\n"
