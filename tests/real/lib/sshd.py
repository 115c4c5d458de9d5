# sshd.py - a real OpenSSH server.
import os
import socket
import subprocess

import fleet
import needs
import processes

SSH_PORT = 5222
NOBODY = 65534
SSHD = needs.find_program("sshd")
# Newer servers consist of several programs, and look for the others in /usr/lib.
SSHD_PARTS = {"SshdSessionPath": "sshd-session", "SshdAuthPath": "sshd-auth"}


def is_listening(address):
    with socket.socket() as probe:
        return probe.connect_ex((address, SSH_PORT)) == 0


def start_sshd(address, key, stack):
    """Starts a server that accepts only `key`. Root's server needs the account and directory that the package creates,
    so it gets a mount namespace with both."""
    options = {"ListenAddress": f"{address}:{SSH_PORT}", "HostKey": key, "AuthorizedKeysFile": f"{key}.pub", "PidFile": "none",
               "StrictModes": "no", "AuthenticationMethods": "publickey", "LogLevel": "FATAL",
               "SetEnv": f"HOME={os.path.dirname(key)}"}  # keeps the user's shell startup files out
    parts = {name: f"{needs.UNPACKED}/lib/openssh/{part}" for name, part in SSHD_PARTS.items()}
    options.update({name: path for name, path in parts.items() if os.path.exists(path)})
    command = [SSHD, "-D", "-e", "-f", "/dev/null", *(f"-o{name} {value}" for name, value in options.items())]
    if os.getuid() == 0:
        script = (f'{{ cat /etc/passwd; echo sshd:x:{NOBODY}:{NOBODY}::/:/bin/false; }} >"$0" && mount --bind "$0" /etc/passwd && '
                  'mount -t tmpfs none /run && mkdir -m 755 /run/sshd && exec "$@"')
        command = ["unshare", "--mount", "sh", "-c", script, f"{key}.{address}", *command]
    server = stack.enter_context(subprocess.Popen(command, preexec_fn=processes.die_with_the_test))
    stack.callback(server.terminate)
    fleet.wait_until(lambda: is_listening(address), 30, f"sshd listens on {address}")
    return server
