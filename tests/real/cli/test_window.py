# test_window.py - paginated history queries neither lose nor repeat entries at page boundaries.
import collections

import seeded_history
import http_client
import fleet_case
import three_nodes

HOUR_MS = 3600_000


class Pages(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.node("one")
        self.node.init()
        self.id = http_client.by_agent(self.node).parts("/v1/status", "status")[0]["id"]
        self.node.stop()
        self.start_ms = (three_nodes.now_ms() // HOUR_MS - 24) * HOUR_MS

    def pages(self, http, path, cursor, **window):
        while window[cursor]:
            answer = http.ask(path, **window)
            self.assertTrue(answer["end"]["complete"], answer["end"])
            yield [part for reply in answer["replies"] for part in reply.values()]
            self.assertNotEqual(answer["end"]["next_ms"], window[cursor])
            window[cursor] = answer["end"]["next_ms"]

    def write_history(self):
        """Writes single runs, ranges, many runs in one millisecond, a duplicate, and a long range that contains a
        run."""
        written, at, expected = seeded_history.Past(self.node), self.start_ms, {}

        def ran(job, dues, status=seeded_history.OK):
            written.ran(self.id, job, dues, status)
            expected.update({(job, due_ms): "ok" if status == seeded_history.OK else "failed" for due_ms in dues})
        written.missed(self.id, "main/away", range(at, at + HOUR_MS, 10_000))
        expected.update({("main/away", due_ms): "missed" for due_ms in range(at, at + HOUR_MS, 10_000)})
        ran("main/away", seeded_history.once(at + 120_000))
        for number in range(40):
            ran("main/slow", seeded_history.once(at + number * 7_000), seeded_history.FAILED if number % 9 == 0 else seeded_history.OK)
            ran(f"main/quick-{number % 4}", range(at + number * 2_500, at + number * 2_500 + 10_000, 1000))
        for number in range(150):
            ran(f"main/crowd-{number}", seeded_history.once(at + 60_000))
        written.ran("ee" * 16, "main/slow", seeded_history.once(at + 70_000))
        written.close()
        return expected

    def test_each_due_time_is_returned_once(self):
        expected, http = self.write_history(), http_client.by_agent(self.node)
        for limit, since_ms, until_ms in ((1, 33_001, 59_999), (2, 59_000, 70_000), (7, 0, HOUR_MS), (30, 60_000, 60_000), (10_000, 5, 200_500)):
            window = {"since_ms": self.start_ms + since_ms, "until_ms": self.start_ms + until_ms}
            pages = list(self.pages(http, "/v1/runs", "until_ms", limit=limit, **window))
            rows = [row for page in pages for row in page]
            reported = collections.Counter((f"main/{row['job']}", due_ms, row["outcome"]) for row in rows
                                       for due_ms in range(http_client.ms(row["due"]), http_client.ms(row.get("last_due", row["due"])) + 1, 10_000))
            self.assertEqual(reported, collections.Counter((*key, status) for key, status in expected.items()
                                                       if window["since_ms"] <= key[1] <= window["until_ms"]))
            self.assertEqual(sum(row.get("count", 1) for row in rows), len(reported))
            self.assertEqual([row["due"] for row in rows], sorted((row["due"] for row in rows), reverse=True))
            self.assertEqual(len(pages) > 1, since_ms < until_ms)

        def dues(**which):
            pages = self.pages(http, "/v1/runs", "until_ms", limit=2, until_ms=self.start_ms + HOUR_MS, **which)
            return [(http_client.ms(row["due"]) - self.start_ms, row["duplicate_count"]) for page in pages for row in page if row["job"] == "slow"]
        self.assertEqual(dues(failed=True), [(number * 7_000, 0) for number in (36, 27, 18, 9, 0)])
        self.assertEqual(dues(duplicates=True), [(70_000, 0)] * 2)
        self.assertEqual([due for due in dues() if due[1]], [(70_000, 1)])
        # Older than the last 20 runs
        self.assertEqual([row["job"] for row in self.node.ask("runs", "--duplicates")["items"]], ["slow"] * 2)

    def test_event_log_is_returned_oldest_first(self):
        http = http_client.by_agent(self.node)
        entries = http.parts("/v1/event-log", "event_log")
        self.assertEqual([line["node"] for line in entries if line["kind"] == "started"], ["one"] * 2)
        limit = max(collections.Counter(line["at"] for line in entries).values())
        pages = list(self.pages(http, "/v1/event-log", "since_ms", since_ms=1, until_ms=http_client.ms(entries[-1]["at"]), limit=limit))
        self.assertGreater(len(pages), 1)
        self.assertEqual([line for page in pages for line in page], entries)


if __name__ == "__main__":
    fleet_case.main()
