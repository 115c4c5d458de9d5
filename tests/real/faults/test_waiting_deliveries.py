# test_waiting_deliveries.py - no request that got 202 is lost when gateway and owner are killed. The jobs write down
# what they receive.
import collections
import concurrent.futures
import pathlib

import fleet
import fleet_case
import webhook

COUNT = 10000
CONCURRENCY = 8


def padding(number):
    return 0 if number % 50 else 100_000 if number % 1000 == 0 else 8000


class WaitingDeliveries(fleet_case.FleetCase):
    def test_gateway_and_owner_are_killed(self):
        gateway = self.fleet.first_node("gateway")
        owner, survivor = (self.fleet.join(name, gateway) for name in ("owner", "survivor"))
        witness = pathlib.Path(self.fleet.path("witness"))
        witness.touch()
        gateway.add("job", "--event", "job", "--prefer", owner.name, "--concurrency", str(CONCURRENCY), "--shell",
                    f"set -- $KATYDID_EVENT_DATA; echo $1 ${{#2}} >> {witness}")
        url = gateway.run("hook", "add", "job").stdout.strip()
        gateway.run("pause", "job")
        self.assertEqual(set(webhook.post_numbers(url, range(COUNT), padding)), {202})
        fleet.wait_until(lambda: survivor.ask("show", "job")["owner"] == owner.name, 120, "the preferred node owns the job")

        def seen():
            return collections.Counter(witness.read_text().splitlines())

        gateway.run("resume", "job")
        fleet.wait_until(seen, 60, "the first runs end")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            late = pool.submit(webhook.post_numbers, url, range(COUNT, COUNT + 500), padding)
            fleet.wait_until(lambda: len(seen()) > 100, 60, "more runs end")
            gateway.kill()
            owner.kill()
        accepted = {f"{n} {padding(n)}" for n, status in enumerate([202] * COUNT + late.result()) if status == 202}
        fleet.wait_until(lambda: witness.read_text().count("\n") >= len(accepted), 600, "the survivor runs the requests")

        gateway.start()  # both still hold all that was waiting
        owner.start()
        fleet.wait_until(lambda: survivor.ask("show", "job", status=None)["owner"] == owner.name, 180, "the owner is back")
        self.assertEqual(webhook.post_numbers(url, [COUNT - 1, -1]), [200, 202])
        fleet.wait_until(lambda: "-1 0" in seen() and accepted <= set(seen()), 120, "all accepted requests have run")
        repeated = sum(seen().values()) - len(seen())
        fleet.report(self, f"of {len(accepted)} accepted requests, none was lost; repeated", repeated)
        self.assertLessEqual(repeated, 8 * CONCURRENCY)  # those that ran, or had just ended, on the killed nodes


if __name__ == "__main__":
    fleet_case.main()
