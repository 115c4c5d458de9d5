# test_batch_failover.py - a batch of 1,000 tasks survives kill -9 of an executor and of its owner. The tasks write their starts
# and ends to a file, by which katydid's account is judged.
import collections
import os

import fleet
import fleet_case
import three_nodes

COUNT, SLOTS = 1000, 4


class BatchFailover(three_nodes.ThreeNodeCase):
    agent_options = ("--slots", str(SLOTS))

    def seen(self, word):
        """Returns (task, node, run) for each start or end."""
        with open(self.fleet.path(word), "a+", encoding="ascii") as file:
            file.seek(0)
            return [(int(task), node, run) for task, node, run in map(str.split, file)]

    def kill_at(self, gate, victim):
        """Kills the node once it runs a task that waits at this gate. Opens the gate when the death is known, so that the
        node's tasks are repeated before the next kill: a task that two deaths hit is `lost`."""
        fleet.wait_until(lambda: [task for task, node, _ in self.seen("starts") if node == victim.name and task // 300 == gate],
                         120, f"{victim} runs a task after number {300 * gate}")
        victim.kill()
        fleet.wait_each(self.others(victim), lambda node: node.status()["members"]["dead"] >= 1, 60, f"{victim} is declared dead")
        os.mkdir(self.fleet.path(f"gate{gate}"))

    def test_every_task_is_accounted_for(self):
        path, line = self.fleet.path, "echo $1 $KATYDID_NODE $KATYDID_RUN >>"
        os.mkdir(path("gate0"))
        os.mkdir(path("gate3"))
        self.nodes[0].run("submit", "--batch", "big", "--each-line", "-", *fleet.USER, "--shell",
                          f"{line} {path('starts')}; until [ -e {path('gate')}$(($1 / 300)) ]; do sleep 0.2; done; "
                          f"{line} {path('ends')}; [ $(($1 % 250)) != 0 ]", stdin="".join(f"{n + 1}\n" for n in range(COUNT)))
        chunks = {task["job"] for task in self.nodes[0].ask("batches", "big")["tasks"]}
        (owner,) = {self.fleet.node(self.nodes[0].ask("owner", job)["owner"]) for job in chunks}
        executor, survivor = self.others(owner)
        self.kill_at(1, executor)
        executor.start(*self.agent_options)
        self.kill_at(2, owner)

        end = survivor.ask("wait", "big", status=fleet.FAILED)
        self.assertEqual([(task["args"], task["outcome"]) for task in end["tasks"]], [([str(n)], "failed") for n in (250, 500, 750, 1000)])
        self.assertEqual((end["task_count"], end["tasks_ok"]), (COUNT, COUNT - 4))
        tasks, starts = survivor.ask("batches", "big")["tasks"], self.seen("starts")
        self.assertEqual([task["task"] for task in tasks], list(range(1, COUNT + 1)))
        self.assertEqual({(task["task"], task["node"], task["run"]) for task in tasks} - set(self.seen("ends")), set())
        self.assertEqual(len(set(starts)), len(starts))
        repeated = [task for task, count in collections.Counter(task for task, _, _ in starts).items() if count > 1]
        for number in repeated:
            self.assertNotEqual(next(node for task, node, _ in starts if task == number), survivor.name, number)
        self.assertGreaterEqual(len(repeated), 2)
        self.assertLessEqual(len(repeated), 10 * SLOTS)
        self.report("tasks that started twice", len(repeated))

        owner.start(*self.agent_options)
        fleet.wait_until(lambda: owner.ask("queue", "--node", owner.name)["items"][0]["jobs_owned"] == len(chunks), 60, "the owner is back")
        self.assertEqual(owner.ask("wait", "big", status=fleet.FAILED)["tasks_ok"], COUNT - 4)
        self.assertEqual(self.seen("starts"), starts)


if __name__ == "__main__":
    fleet_case.main()
