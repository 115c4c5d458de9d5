# test_last_good.py - the last good version of a service outlasts any edits, with its secrets and files.
import contextlib
import os
import pathlib

import control
import fleet
import fleet_case

BACKUP = 21  # proto/local/control_protocol.h


class LastGood(fleet_case.FleetCase):
    def attach(self, text):
        path = pathlib.Path(self.fleet.path("data"))
        path.write_bytes(f"{text}\n".encode() + os.urandom(1 << 20))
        return "--attach", str(path)

    def test_it_reaches_new_nodes_and_backups(self):
        one = self.fleet.first_node("one")
        one.stop()
        one.start("--files-size", "4M")
        device = self.fleet.join("device", one, "--worker")
        one.run("secret", "set", "TOKEN", "--node", "device", stdin="old-token")
        witness, prepared = (pathlib.Path(self.fleet.path(name)) for name in ("witness", "prepared"))
        witness.touch()
        prepared.touch()
        one.add("app", "--restart", "always", "--spread", "all", "--workers", "--where", "role=app", "--secret", "TOKEN", *self.attach("good"),
                "--shell", f"echo $TOKEN $(head -n 1 $KATYDID_FILES/data) >> {witness}; exec sleep 600")
        one.run("set", "app", "--unset", "secret", "--when", f"command=echo $KATYDID_FILES >> {prepared}; false", "--shell", "false")  # never ready
        for number in range(10):
            one.run("set", "app", *self.attach(number))
        one.kill()
        one.start("--files-size", "4M")
        one.run("label", "device", "role=app")
        fleet.wait_until(witness.read_text, 60, "the device runs the last good version")
        self.assertEqual(witness.read_text(), "old-token good\n")

        two = self.fleet.join("two", one)
        with contextlib.closing(control.Client(two)) as client:
            fleet.wait_until(lambda: b"exec sleep 600" in b"".join(client.messages(control.field(1, BACKUP))), 60, "a new peer backs it up")

        fleet.wait_until(lambda: len(prepared.read_text().split()) >= 3, 60, "the new version is prepared repeatedly")
        self.assertEqual(len(set(prepared.read_text().split())), 1)

        one.stop()
        two.stop()
        device.kill()
        witness.write_text("")
        device.start()
        fleet.wait_until(lambda: witness.read_text() == "old-token good\n", 60, "the device starts it while cut off")


if __name__ == "__main__":
    fleet_case.main()
