# test_old_workers.py - workers of 1.0.0, which still probe each other, among peers of this version.
import time

import chaos_network
import fleet
import fleet_case
import needs
import released


class TwoBehindNat(chaos_network.FilteredNetwork):
    def __init__(self):
        super().__init__(behind_nat=(4, 5))


@needs.program("nft")
class OldWorkers(fleet_case.FleetCase):
    network_kind = TwoBehindNat

    def await_state(self, observer, node, state):
        fleet.wait_until(lambda: (node.name, state) in ((row["name"], row["state"]) for row in observer.ask("members")["items"]),
                         60, f"{observer} sees {node} as {state}")

    @released.may_join
    def test_suspicion_is_refuted_without_a_direct_route(self):
        old, first = released.binary("1.0.0"), self.fleet.first_node()
        for name in ("two", "three"):
            self.fleet.join(name, first)
        suspect, accuser = (self.fleet.join(name, first, "--worker", binary=old) for name in ("suspect", "accuser"))
        self.await_state(accuser, suspect, "alive")
        time.sleep(15)  # a node that has just started renews its record, which would refute the suspicion by chance
        heal = self.fleet.network.drop(chaos_network.both_ways([accuser.index], range(1, accuser.index)))
        for observer, node in ((accuser, suspect), (accuser, first), (suspect, accuser)):
            self.await_state(observer, node, "dead")
        heal()
        self.await_state(accuser, suspect, "alive")

    @released.may_join
    def test_a_worker_with_the_whole_table_takes_no_secret_and_no_label(self):
        first = self.fleet.first_node()
        self.fleet.join("old", first, binary=released.binary("1.0.0"))
        worker = self.fleet.join("w", first, "--worker")
        for command in ("secret", "set", "s", "--node", "w"), ("label", "w", "a=b"):
            self.assertIn("only from a peer", " ".join(worker.run(*command, stdin="value", status=fleet.FAILED).stderr.split()))


if __name__ == "__main__":
    fleet_case.main()
