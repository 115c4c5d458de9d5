"""Benchmarks clustered Quartz (quartz/Peer.java) with every-second jobs, on a private PostgreSQL with default
durability.

Under overload Quartz falls behind instead of skipping runs, so a run counts as missing if it has not started 1.5
s after the window. Quartz first runs for LEAD_SECONDS, so that being 5% too slow is enough to be detected."""
import contextlib
import glob
import os
import pathlib
import secrets
import shutil
import signal
import socket
import subprocess
import tempfile
import time

import fleet
import processes

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "quartz")
RATES = (25, 50, 75, 100, 150, 200, 300, 400, 600, 800, 1000)
WARM_SECONDS = 20
LEAD_SECONDS = 18


def postgres_program(name):
    return shutil.which(name, path=":".join(sorted(glob.glob("/usr/lib/postgresql/*/bin"), reverse=True)))


def build_peer(table, build):
    """Builds the Quartz program and returns its class path. Adds a remark and returns None if it cannot be built or
    run."""
    found = {"`mvn`": shutil.which("mvn"), "`java`": shutil.which("java"), "PostgreSQL": postgres_program("initdb")}
    if not all(found.values()):
        table.remark(f"Quartz was not measured: there is no {next(name for name in found if not found[name])} here")
        return None
    out = pathlib.Path(build, "quartz").absolute()
    made = subprocess.run(["mvn", "-B", "-q", f"-Dout={out}", "compiler:compile", "dependency:build-classpath"],
                          cwd=SOURCE, capture_output=True, text=True, check=False)
    if made.returncode != 0:
        table.remark(f"Quartz was not measured, the build failed: {(made.stdout + made.stderr).strip()[:200]}")
        return None
    return f"{out / 'classes'}:{(out / 'classpath').read_text()}"


@contextlib.contextmanager
def running(command, stop, **options):
    with subprocess.Popen(command, preexec_fn=processes.die_with_the_test, **options) as process:
        try:
            yield process
        finally:
            process.send_signal(stop)


@contextlib.contextmanager
def database(folder):
    """Starts PostgreSQL and yields its JDBC URL. A password is set, because any client could run commands."""
    options, password = {"cwd": folder, "stdout": subprocess.DEVNULL}, secrets.token_hex()
    pathlib.Path(folder, "password").write_text(password)
    if os.geteuid() == 0:  # PostgreSQL refuses to run as root
        for path in (os.path.join(folder, "password"), folder):
            shutil.chown(path, "nobody")
        options.update(user="nobody", group=65534, extra_groups=[])
    subprocess.run([postgres_program("initdb"), "-D", "data", "-U", "bench", "-A", "password", "--pwfile=password",
                    "--no-locale", "-E", "UTF8"], check=True, **options)
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = str(free.getsockname()[1])
    address = ["-h", "127.0.0.1", "-p", port]
    with running([postgres_program("postgres"), "-D", "data", "-k", "", *address], signal.SIGINT,
                 stderr=subprocess.DEVNULL, **options):
        fleet.wait_until(lambda: subprocess.call([postgres_program("pg_isready"), "-q", *address]) == 0, 60,
                         "PostgreSQL answers")
        yield f"jdbc:postgresql://127.0.0.1:{port}/postgres?user=bench&password={password}"


def run(peer, mark, count, observe):
    with tempfile.TemporaryDirectory(prefix="katydid-quartz-") as folder, database(folder) as url:
        path = os.path.join(folder, "marks")
        # Use VFORK, because Java's default mechanism starts a helper program before each command.
        command = ["java", "-cp", peer, "-Djdk.lang.Process.launchMechanism=VFORK",
                   "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "Peer", str(count), str(WARM_SECONDS), mark, path]
        with running(command, signal.SIGKILL, stdout=subprocess.PIPE, env={**os.environ, "JDBC_URL": url}) as java:
            if b"going\n" not in java.stdout:
                raise RuntimeError("Quartz did not start")
            time.sleep(LEAD_SECONDS)
            return observe(lambda: [java.pid], path, count)
