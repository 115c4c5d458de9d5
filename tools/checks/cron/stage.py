# stage.py - builds a disposable system: a tmpfs overlay of the host's root, with stub programs that record their calls.
#
# The caller must be PID 1 in its own namespaces, without a network, so that all its processes end with it.
import os
import pwd
import re
import shutil
import subprocess

# Stub script that replaces every program that a crontab line names but this machine lacks.
RECORDER = r"""#!/bin/sh
{
    printf 'call=%s' "$0"; printf ' <%s>' "$@"
    echo; echo "who=$(id)"; echo "where=$(pwd) $(umask) $(ulimit -n) $(nice)"; grep NoNewPrivs /proc/self/status
    echo "input=$(od -An -c | tr -d '\n')"
    env
} > "$(mktemp /records/XXXXXXXX)"
"""
SHELL_WORDS = "if then else elif fi for do done while case esac in test command cd echo true false exit export set".split()


def shell(line):
    subprocess.run(["sh", "-ec", line], check=True)


def write(path, text, mode=0o644):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8", newline="") as file:
        file.write(text)
    os.chmod(path, mode)


def enter(folder, packages, files):
    """Builds the overlay, unpacks `packages` and chroots into it. `files` maps paths inside to host files to copy."""
    top = f"{folder}/top"
    shell(f"""mount -t tmpfs none {folder}; cd {folder}; mkdir up work top
              mount -t overlay none -o lowerdir=/,upperdir=up,workdir=work top; cd top
              mount -t proc none proc; for name in dev run tmp var/spool; do mount -t tmpfs none $name; done
              for name in null zero urandom; do touch dev/$name; mount --bind /dev/$name dev/$name; done
              rm -rf etc/cron.d etc/crontab etc/katydid var/lib/katydid; ip link set lo up""")
    for package in packages:
        shell(f"dpkg-deb --fsys-tarfile '{package}' | tar -x --keep-directory-symlink -C {top}")
    for inside, outside in files.items():
        shutil.copy(outside, top + inside)
    os.chroot(top)
    os.chdir("/")
    shell("""mkdir -p /etc/cron.d /var/spool/cron/crontabs; mkdir -m 1777 /records; rm -f /etc/crontab /etc/timezone
             grep -q ^crontab: /etc/group || echo crontab:x:4999: >> /etc/group
             chgrp crontab /usr/bin/crontab /var/spool/cron/crontabs; chmod 2755 /usr/bin/crontab
             chmod 1730 /var/spool/cron/crontabs; chmod u+s /bin/ping; sed -i /pam_loginuid/d /etc/pam.d/cron
             echo "127.0.0.1 $(hostname)" > /etc/hosts; ln -sf /usr/share/zoneinfo/Europe/Berlin /etc/localtime""")
    write("/etc/sudoers", "Defaults !use_pty\nALL ALL=(ALL) NOPASSWD: ALL\n", 0o440)
    write("/etc/environment", 'PROXY="from /etc/environment"\n')
    write("/etc/default/locale", "LANG=en_US.UTF-8\n")
    write("/usr/bin/record", RECORDER, 0o755)
    shutil.copy("/usr/bin/sleep", "/usr/bin/nap")
    for name in ("sleep", "perl"):  # some crontab lines use these to sleep for hours
        os.remove(f"/usr/bin/{name}")
        write(f"/usr/bin/{name}", "#!/bin/sh\n", 0o755)


def add_user(name):
    known = {user.pw_name: user for user in pwd.getpwall()}
    if name not in known:
        with open("/etc/passwd", "a", encoding="utf-8") as file:
            file.write(f"{name}:*:{5000 + len(known)}:100::/var/lib/{name}:/bin/sh\n")
    if pwd.getpwnam(name).pw_dir != "/nonexistent":
        os.makedirs(pwd.getpwnam(name).pw_dir, exist_ok=True)


def add_programs(command):
    """Creates a stub for every missing program in `command`, and the files that it redirects to."""
    for path in re.findall(r"(?<![\w}\"$])/(?:usr|etc|s?bin|opt)/[\w./+-]*\w", command):
        if not os.path.lexists(path) and not os.path.isfile(os.path.dirname(path)):
            write(path, RECORDER, 0o755)
    for path in re.findall(r">\s*(/var/[\w./-]+)", command):
        write(path, "", 0o666)
    for word in re.findall(r"(?:^|&&|\|\||[;|!]|then|-v|chronic)\s*([a-z][\w.-]+)(?![\w.=-])", command):
        if word not in SHELL_WORDS and not shutil.which(word):
            write(f"/usr/bin/{word}", RECORDER, 0o755)
