# test_join_shares.py - the waiting joins of a key with limits share one part of the disk.
import time

import fleet
import fleet_case


class JoinShares(fleet_case.FleetCase):
    def begin(self, upstreams):
        """Gives a key a join lab/jN for each of `upstreams`, which also waits for a job that never runs."""
        node = self.fleet.node("one")
        node.init()
        node.start("--store-size", "4M")
        guest = "--operator", node.operator("guest", "--namespace", "lab", *fleet.USER)
        jobs = {f"lab/{name}": "{event: lab/go, shell: 'printf v=%03900d 1 >$KATYDID_OUTPUT'}" for name in ("busy", "idle", "never")}
        jobs |= {f"lab/j{number}": f"{{after: [lab/{name}, lab/never], run: [date]}}" for number, name in enumerate(upstreams)}
        node.run(*guest, "apply", "-", *fleet.USER, stdin="katydid: 1\njobs:\n" + "".join(f"  {name}: {job}\n" for name, job in jobs.items()))
        node.run("apply", "-", *fleet.USER, stdin=f"katydid: 1\njobs:\n  own: {jobs['lab/j0']}\n")
        for _ in range(20):
            node.run("run", "lab/busy", "--wait")
        return node

    def test_many_joins_of_one_key_give_up_their_oldest_chains(self):
        node = self.begin(["busy"] * 64)
        fleet.wait_until(lambda: any(row["outcome"] == "skipped" for row in node.runs()), 120, "a join of the key gives a chain up")
        self.assertEqual(node.ended("own", "skipped"), [])

    def test_idle_joins_take_nothing_from_a_busy_one(self):
        node = self.begin(["busy"] + ["idle"] * 199)
        time.sleep(12)  # a join is reviewed every 10 s
        self.assertEqual(node.ended("lab/j0", "skipped"), [])


if __name__ == "__main__":
    fleet_case.main()
