# test_large_revocations.py - a key's records can make its revocation very large, but that cuts no node off.
import contextlib
import os
import time

import control
import fleet
import fleet_case
import network
import test_history_forgery as forgery


class LargeRevocations(fleet_case.FleetCase):
    setUp, sign = forgery.Forgery.setUp, forgery.Forgery.sign

    def test_a_node_returns_through_a_peer_that_it_does_not_know(self):
        one, two = self.node, self.fleet.join("two", self.node)
        two.stop()
        head, self.key_file = one.ask("key", "log")[-1], os.path.join(self.fleet.keys, "root.key")
        key, previous, kept = os.urandom(32), bytes.fromhex(head["id"]), sorted(os.urandom(16) for _ in range(400))
        with contextlib.closing(control.Client(one)) as client:
            for number in range(head["number"] + 1, head["number"] + 620):  # 4.4 MiB
                part = forgery.encode({1: key, 2: int(time.time() * 1000) << 16, 3: kept, 4: 1})
                record, previous = self.sign(forgery.AUTHORITY, {1: number, 2: previous, 4: part})
                self.assertEqual(client.ask(forgery.encode({1: control.PUT_RECORDS, forgery.RECORDS_FIELD: record}))[0], 0)
        three = self.fleet.join("three", one)
        for node in one, three:
            node.stop()
        for node in two, three:
            node.start("--no-beacon")
        # `rejoin` reports after 8 s, in which a busy machine does not verify so many entries.
        fleet.wait_until(lambda: two.run("rejoin", f"{three.address}:{network.PORT}", status=None).returncode == fleet.DONE,
                         120, "two has rejoined through three")


if __name__ == "__main__":
    fleet_case.main()
