# fetch.py - downloads the /etc/cron.d files of Debian's packages, and the packages that the comparison needs.
#
# apt uses private package lists, so the host is not changed. Downloads are cached.
import glob
import gzip
import json
import os
import re
import subprocess
import tarfile

SUITES = ("bookworm", "trixie", "testing")
NEEDED = ("cron", "cron-daemon-common", "sudo", "iputils-ping", "busybox-static")


def mirror():
    targets = subprocess.check_output(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"], text=True)
    return targets.split()[0].rstrip("/")


def fetch_suite(folder, suite):
    os.makedirs(f"{folder}/lists/partial", exist_ok=True)
    with open(f"{folder}/sources.list", "w", encoding="utf-8") as file:
        file.write(f"deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] {mirror()} {suite} main\n")
    options = [f"-oDir::Etc::sourcelist={folder}/sources.list", "-oDir::Etc::sourceparts=/nonexistent",
               f"-oDir::State::lists={folder}/lists", f"-oDir::Cache={folder}", "-oAPT::Sandbox::User=root", "-qq"]
    subprocess.run(["apt-get", *options, "update"], check=True)
    names = set()
    for architecture in ("all", subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()):
        path = f"{folder}/Contents-{architecture}.gz"
        subprocess.run(["/usr/lib/apt/apt-helper", *options, "download-file",
                        f"{mirror()}/dists/{suite}/main/Contents-{architecture}.gz", path], check=True)
        with gzip.open(path) as file:
            names |= {line.split()[-1].split(b"/")[-1].decode() for line in file if line.startswith(b"etc/cron.d/")}
    # Tolerate failures for Debian testing, whose package lists and packages can be out of sync.
    subprocess.run(["apt-get", *options, "download", *sorted(names)], cwd=folder, check=suite != "testing")


def crontabs_in(package):
    with subprocess.Popen(["dpkg-deb", "--fsys-tarfile", package], stdout=subprocess.PIPE) as unpacker:
        for member in (archive := tarfile.open(fileobj=unpacker.stdout, mode="r|")):
            if member.isfile() and re.fullmatch(r"\./etc/(crontab|cron\.d/[\w-]+)", member.name):
                yield os.path.basename(member.name), archive.extractfile(member).read().decode()
            if member.name.startswith("./usr/"):  # the archive is sorted, so nothing in ./etc follows
                break
        unpacker.kill()


def essence(text):
    return re.sub(r"(?m)^\s*#.*", "", text).split()


def crontabs(cache):
    """Returns a map from name to crontab text. Omits crontabs without jobs and those that differ only in comments."""
    if os.path.exists(f"{cache}/crontabs.json"):
        with open(f"{cache}/crontabs.json", encoding="utf-8") as file:
            return json.load(file)
    found = {}
    for suite in SUITES:
        fetch_suite(f"{cache}/{suite}", suite)
        for package in sorted(glob.glob(f"{cache}/{suite}/*.deb")):
            for name, text in crontabs_in(package):
                if essence(text) not in map(essence, found.values()) and re.search(r"^\s*[\d*@]", text, re.M):
                    found[f"{name}-{suite}" if name in found else name] = text
    with open(f"{cache}/crontabs.json", "w", encoding="utf-8") as file:
        json.dump(found, file)
    return found


def programs(cache):
    """Downloads the required packages for the host's Debian release."""
    folder = f"{cache}/programs"
    os.makedirs(folder, exist_ok=True)
    if len(os.listdir(folder)) < len(NEEDED):
        subprocess.run(["apt-get", "-qq", "-oAPT::Sandbox::User=root", "download", *NEEDED], cwd=folder, check=True)
    return glob.glob(f"{folder}/*.deb")
