# test_mqtt.py - streams from a real MQTT broker. The broker's log and the jobs' own files do the counting.
import json
import pathlib
import re
import subprocess

import fleet
import fleet_case
import needs

BROKER = needs.find_program("mosquitto")
TOPIC = "shop/00:1A/order"


@needs.program("mosquitto", "mosquitto_pub")
class Mqtt(fleet_case.FleetCase):
    def setUp(self):
        self.socket, self.log, self.seen = (pathlib.Path(self.fleet.path(name)) for name in ("mqtt", "mqtt.log", "seen"))
        self.node = self.fleet.first_node()
        self.record = f'printf "%s\\n" "$KATYDID_EVENT_DATA" >> {self.seen}-$KATYDID_NODE'

    def start_broker(self):
        config = pathlib.Path(self.fleet.path("mqtt.conf"))
        config.write_text(f"listener 0 {self.socket}\nallow_anonymous true\nuser {fleet.LOGIN}\nlog_type all\nmax_queued_messages 0\n")
        with self.log.open("w") as output:
            broker = subprocess.Popen([BROKER, "-c", config], stderr=output)
        self.addCleanup(broker.wait)
        self.addCleanup(broker.terminate)
        self.wait_logged(" running", 1)
        return broker

    def wait_logged(self, words, count):
        fleet.wait_until(lambda: self.log.read_text().count(words) >= count, 60, f"the broker has logged {words} {count} times")

    def publish(self, messages, *options):
        """Keeps the input open until the broker has all, because mosquitto_pub 2.1 drops the rest at its end."""
        count = self.log.read_text().count("Sending PUBACK") + len(messages)
        with subprocess.Popen(["mosquitto_pub", "--unix", self.socket, "-q", "1", "-t", TOPIC, "-l", *options],
                              stdin=subprocess.PIPE, text=True) as publisher:
            print(*messages, sep="\n", file=publisher.stdin, flush=True)
            self.wait_logged("Sending PUBACK", count)

    def lines_until(self, last, node="one"):
        path = pathlib.Path(f"{self.seen}-{node}")
        fleet.wait_until(lambda: path.exists() and last in path.read_text(), 600, f"{last} has run on {node}")
        return path.read_text().splitlines()

    def wait_problem(self, code):
        fleet.wait_until(lambda: self.node.ask("show", "job")["problem_code"] == code, 60, f"the job has the problem {code}")

    def test_a_restart_of_the_broker(self):
        self.node.add("job", "--node", "one", "--stream", f"mosquitto_sub --unix {self.socket} -q 1 -v -t 'shop/+/order'", "--shell", self.record)
        self.wait_problem("stream_exits")  # there is no broker yet
        sent = []
        for messages in (range(101), ["$(id) 'after' a restart"]):
            broker = self.start_broker()
            self.wait_logged("Sending SUBACK", 1)
            self.publish(messages)
            sent += [f"{TOPIC} {message}" for message in messages]
            self.assertEqual(self.lines_until(sent[-1]), sent)
            if len(messages) == 1:
                self.wait_problem(None)
            broker.terminate()
            broker.wait()

    def test_5000_messages_across_a_stop(self):
        gate, messages = pathlib.Path(self.fleet.path("gate")), [f"m{number}" for number in range(5000)]
        self.start_broker()
        self.node.add("job", "--node", "one", "--stream", f"mosquitto_sub --unix {self.socket} -q 1 -c -i job -t {TOPIC}",
                      "--shell", f"[ -e {gate} ] || exec sleep 999; {self.record}")
        self.wait_logged("Sending SUBACK", 1)
        self.publish([*messages[:4000], "spare"])  # mosquitto_sub confirms a message before it prints it
        self.wait_logged("Received PUBACK", 4001)
        self.node.stop()
        self.publish(messages[4000:])
        gate.touch()
        self.node.start()
        self.assertEqual([line for line in self.lines_until(messages[-1]) if line != "spare"], messages)

    def test_the_guides_recipe_on_every_node(self):
        guide = pathlib.Path(fleet.ROOT, "docs/guides/streams.md").read_text()
        stream = re.search("'(mosquitto_sub -h broker .*)'", guide)[1].replace("-h broker", f"--unix {self.socket}")
        two, messages = self.fleet.join("two", self.node), [f"m{number}" for number in range(20)]
        self.start_broker()
        self.publish(["stale"], "-r")
        self.node.add("job", "--spread", "all", "--stream", stream, "--shell", self.record)
        self.wait_logged("Sending SUBACK", 2)
        self.publish(messages[:10], "-r")
        fleet.wait_until(lambda: len(self.node.ended("job", "ok")) == 20, 60, "both nodes have run all")
        two.stop()
        self.publish(messages[10:], "-r")
        two.start()
        self.wait_logged("Sending SUBACK", 3)
        self.publish(["last"])
        for node in "one", "two":
            self.assertEqual([json.loads(line)["payload"] for line in self.lines_until("last", node)], [*messages, "last"])


if __name__ == "__main__":
    fleet_case.main()
