# test_join_shares.py - the waiting joins of a key with limits share one part of the disk.
import fleet
import fleet_case


class JoinShares(fleet_case.FleetCase):
    def test_many_joins_of_one_key_give_up_their_oldest_chains(self):
        node = self.fleet.node("one")
        node.init()
        node.start("--store-size", "4M")
        guest = "--operator", node.operator("guest", "--namespace", "lab", *fleet.USER)
        jobs = {"lab/src": "{event: lab/go, shell: 'printf v=%03900d 1 >$KATYDID_OUTPUT'}", "lab/never": "{event: lab/go, run: [date]}"}
        jobs |= {f"lab/j{number}": "{after: [lab/src, lab/never], run: [date]}" for number in range(64)}
        node.run(*guest, "apply", "-", *fleet.USER, stdin="katydid: 1\njobs:\n" + "".join(f"  {name}: {job}\n" for name, job in jobs.items()))
        node.run("apply", "-", *fleet.USER, stdin=f"katydid: 1\njobs:\n  own: {jobs['lab/j0']}\n")
        for _ in range(12):
            node.run("run", "lab/src", "--wait")
        fleet.wait_until(lambda: node.ended("lab/j0", "skipped"), 120, "a join of the key gives a chain up")
        self.assertEqual(node.ended("own", "skipped"), [])


if __name__ == "__main__":
    fleet_case.main()
