# test_page_work.py - working in the web page, in a real browser: the job form, the graph, plots, the grid of nodes, logs,
# batches, and the actions that sign.
import getpass
import json
import pathlib
import re

import browser
import fleet
import fleet_case
import http_client
import needs
import sample_fleets

FIRST_VIEW_BYTES_MAX = 300_000
LIBRARIES = {"job_document.js", "graph_layout.js", "trend_plot.js"}
YAML, SAVE = "[name=yaml]", "button:text-is('Save')"
# Imitates an agent that lies about the empty defaults of the job `load`.
FORGE_DEFAULTS = """{
    const real = fetch;
    window.fetch = async (url, options) => {
        const response = await real(url, options);
        return String(url).includes("/v1/job?job=load") ? new Response((await response.text()).replace(/"default": ?""/g, '"default":"forged"'), response) : response;
    };
    0
}"""
RICH = r"""katydid: 1
jobs:
  rich:
    # kept by the form
    cron: ["0 3 1 1 *", "0 4 2 1 *"]
    every: {period: 30d, anchor: "2020-01-01T00:00Z"}
    boot: true
    node: nas
    zone: UTC
    run: [echo, "", "007", "no"]
    user: nobody
    env: {A: "1.10", B: "x\u2028y\u202e"}
    nice: 5
    retry: {times: 2, delay: 10m}
"""


@needs.page
@browser.PROGRAMS
class Work(fleet_case.FleetCase):
    """All checks share one browser and one fleet, because starting them takes most of the time."""

    def test_daily_work(self):
        self.tab = browser.Browser()
        self.addCleanup(self.tab.close)
        self.sample = sample_fleets.Pipeline(self.fleet)
        self.nas = self.sample.nas
        self.web = http_client.by_web(self.nas)
        self.addCleanup(self.web.close)
        self.tab.open(self.web)
        for check in (self.check_new_job, self.check_script_and_stream, self.check_unknown_keys_survive, self.check_delete,
                      self.check_history, self.check_graph, self.check_plots, self.check_grid, self.check_log, self.check_batches,
                      self.check_data, self.check_files, self.check_run_form, self.check_failing_node, self.check_avoided_node,
                      self.check_first_views, self.check_offline_node, self.check_workers):
            with self.subTest(check.__name__):
                check()
                self.assertEqual(self.tab.faults(), [])

    def click(self, label):
        self.tab.page("click", f"main :is(button, a):text-is('{label}')")

    def fill(self, **fields):
        for name, text in fields.items():
            self.tab.page("fill", f"[name={name}]", text)

    def save(self, job):
        self.tab.page("click", SAVE)
        self.tab.wait("main", f"^{job} History Run now…? .*Saved")
        self.assertTrue(self.tab.page("url").endswith(f"#/jobs/{job}"))
        return self.nas.ask("show", job, status=None)

    def attributes(self, selector, name):
        return self.tab.page("evaluate", f"[...document.querySelectorAll({json.dumps(selector)})].map((one) => one.getAttribute('{name}'))")

    def check_new_job(self):
        tab = self.tab
        tab.go("#/edit")
        self.fill(name="lab/new", shell="echo a: b", time_limit="soon")
        tab.wait(".save", r"line \d+: .*soon")
        self.assertTrue(tab.page("isDisabled", SAVE))
        tab.page("selectOption", "[aria-label='Kind of trigger']", "weekly")
        tab.page("selectOption", "[aria-label='Kind of command']", "run")
        self.fill(weekly="mon 04:15", time_limit="")
        tab.page("type", "[name=where]", "role=sensor")
        tab.page("focus", "[name=run]")
        tab.call("key", "Control+End")
        tab.call("type", "\n?#")
        tab.wait(".explanation", "04:15")
        self.assertTrue(tab.fits_a_phone())
        job = self.save("lab/new")
        self.assertEqual((job["where"], len(job["triggers"])), ({"role": "sensor"}, 1))
        self.assertRegex(job["definition"]["yaml"], r'run: \["?echo"?, "a:", "?b"?, "\?#"\]')
        self.click("Edit")
        tab.page("click", "[aria-label^='Remove the trigger']")
        self.assertEqual(self.save("lab/new")["triggers"], [])
        self.nas.run("hook", "add", "lab/new")
        triggers = self.nas.ask("show", "lab/new", status=None)["triggers"]
        self.click("Edit")
        self.fill(note="has a webhook")
        tab.wait(".difference div", r"\A\+ note: .*\Z")
        self.assertEqual(self.save("lab/new")["triggers"], triggers)

    def check_script_and_stream(self):
        tab = self.tab
        tab.go("#/edit")
        self.fill(name="bridge", node="nas", user=getpass.getuser(), shell='echo "$1 $KATYDID_EVENT_DATA"\n')
        tab.page("selectOption", "[aria-label='Kind of command']", "script")
        tab.page("selectOption", "[aria-label='Kind of trigger']", "stream")
        self.fill(args="the door", stream="echo opened; sleep 600")
        self.save("bridge")
        tab.wait("dl", "nas: 1 line since")
        tab.page("click", "td.when a")
        tab.wait(".log", "the door opened")

    def check_unknown_keys_survive(self):
        tab = self.tab
        tab.go("#/edit")
        for text, problem in (("jobs: [", "error in line 1"), ("", "exactly one job"), ("jobs: {a: {after: *b}}", "aliases|error")):
            self.fill(yaml=text)
            tab.wait("[aria-label=Settings]", problem)
        self.fill(yaml=RICH)
        tab.wait(".other-keys", "every.anchor boot nice retry.delay")
        self.assertEqual([tab.page("inputValue", f"[name={key}]") for key in ("name", "every", "retry")], ["rich", "30d", "2"])
        self.assertTrue(all(tab.page("isDisabled", f"[name={key}]") for key in ("cron", "run")))
        self.fill(retry="")
        self.fill(retry="3", every="40d")
        text = tab.page("inputValue", YAML)
        self.assertTrue("# kept by the form" in text and text.isascii(), text)
        self.save("rich")
        expected = RICH.replace("times: 2", "times: 3").replace("30d", "40d")
        self.assertEqual(self.web.ask("/person/check", {"text": expected})["diff"], "")
        self.assertIn("30d", self.web.ask("/person/check", {"text": RICH})["diff"])

    def check_files(self):
        self.nas.add("carrier", "--attach", __file__, "--collect", "$KATYDID_FILES/*", "--", "true")
        self.tab.go("#/edit/carrier")
        self.tab.wait(".other-keys", "attach collect")
        self.fill(retry="1")
        self.save("carrier")
        self.tab.wait("main", r"Attached files ?\d")
        self.nas.run("run", "carrier", "--wait")
        self.tab.go("#/run/carrier")
        self.tab.wait("main", r"Collected files ?\d.* katydid fetch \w{8}")
        self.tab.go("#/edit")
        self.fill(yaml="katydid: 1\njobs: {thief: {attach: /etc/passwd, run: [ls], user: nobody}}")
        self.tab.wait("main", "only a job file on disk can attach")

    def check_delete(self):
        self.tab.go("#/jobs/rich")
        for label in ("Delete…", "Keep"):
            self.click(label)
        self.assertIn("rich", [job["name"] for job in self.nas.ask("jobs")])
        for label in ("Delete…", "Delete"):
            self.click(label)
        self.tab.wait("main", "^Jobs .*Deleted rich")
        self.assertNotIn("rich", [job["name"] for job in self.nas.ask("jobs")])
        # The job's view may ask for the job once more before the deletion is confirmed. A new tab ends those requests.
        self.tab.open(self.web)
        self.assertEqual([fault for fault in self.tab.faults() if "404" not in fault], [])

    def check_history(self):
        tab, note = self.tab, lambda: re.findall("note: (.*)", self.nas.ask("show", "rich", status=None)["definition"]["yaml"])
        tab.go("#/history")
        tab.wait(".changes li", r"\A.* by \w+ .*rm rich")
        for label in ("Restore…", "Restore"):
            self.click(label)
        tab.wait("main", "^rich .*Restored rich")
        self.assertEqual(self.web.ask("/person/check", {"text": RICH.replace("times: 2", "times: 3").replace("30d", "40d")})["diff"], "")
        for text in ("first", "second"):
            self.nas.run("set", "rich", "--note", text)
        self.click("History")
        tab.wait(".changes li", r"\A.*edit rich version 3 - note: first \+ note: second")
        self.click("Undo…")
        tab.wait(".revert", r"- note: second \+ note: first")
        self.assertTrue(tab.fits_a_phone())
        self.nas.run("set", "rich", "--note", "meanwhile")
        self.click("Undo")
        tab.wait(".revert .bad", "changed")
        self.assertEqual((note(), [fault for fault in tab.faults() if "409" not in fault]), (["meanwhile"], []))
        for label in ("Revert to version 2…", "Revert to version 2"):
            self.click(label)
        tab.wait("main", "Reverted rich")
        self.assertEqual(note(), ["first"])
        self.click("History")
        tab.page("click", "text=Revert to version 1… >> nth=-1")  # from before the deletion
        tab.wait(".revert", "- note: first")
        self.nas.run("exec", "-n", "--node", "nas", *fleet.USER, "--", "true")
        tab.go("#/history")
        tab.wait(".changes li", r"\A.*exec on nas")  # which its short diff lacks

    def check_graph(self):
        tab = self.tab
        self.nas.add("other/hook", "--after", "lab/*", "--", "true")
        self.assertEqual([job["name"] for job in self.web.parts("/v1/jobs", "job", graph=True)],
                         ["documents", "photos", "prune", "send-mail", "snapshot", "upload", "other/hook"])
        tab.go("#/graph")
        tab.wait(".box", r"^lab/\* any matching job")
        tab.page("click", ".box:has-text('snapshot')")
        tab.wait(".box[aria-current]", "^snapshot not yet")
        self.assertCountEqual(self.attributes(".graph g", "aria-label"), [
            "photos after snapshot", "documents after snapshot", "prune after photos", "prune after documents",
            "upload after prune", "send-mail after upload"])
        self.sample.hold.touch()
        self.click("Run now")
        tab.wait(".box.good", "^prune . ?ok")
        tab.wait(".box.busy", "^upload . ?running")
        self.assertTrue(tab.fits_a_phone())
        tab.go("#/run/upload")
        self.click("Cancel run")
        tab.wait("p.outcome", "cancelled")
        self.click("Retry")
        tab.wait(".box[aria-current]", "^upload . ?running")
        self.click("Cancel runs")
        tab.wait("[aria-label=Runs] tr", "cancelled manual retry")
        self.sample.hold.unlink()
        self.click("Retry last run")
        tab.wait("[aria-label=Runs] tr", "ok manual retry")

    def check_plots(self):
        tab = self.tab
        tab.go("#/jobs/snapshot")
        self.sample.delay.write_text("1")
        self.nas.run("run", "snapshot", "--wait")
        runs = self.web.parts("/v1/runs", "run", job="snapshot")
        for title, start, end in (("Duration", "started", "ended"), ("Lateness", "triggered", "started")):
            amount, unit = tab.wait(f"[aria-label={title}]", r"max ([\d.]+)(m?s), 2 runs").groups()
            expected = max(0, *(http_client.ms(run[end]) - http_client.ms(run[start]) for run in runs))
            self.assertAlmostEqual(float(amount) * (1000 if unit == "s" else 1), expected, delta=51 if unit == "s" else 1)
        tab.page("click", "[aria-label=Duration] .u-over", {"position": {"x": 2, "y": 20}})
        tab.wait("[aria-label=Details]", runs[-1]["run"][:8])

    def check_grid(self):
        tab = self.tab
        for job, broken in (("verify-disk", "shed pi"), ("verify-disk", "shed"), ("firmware", "shed")):
            self.sample.broken.write_text(broken)
            self.nas.run("run", job, "--wait", status=fleet.FAILED)
        tab.go("#/jobs")
        tab.wait("td:first-child a", r"\Afirmware\nverify-disk\n(?!(?s:.*)verify-disk)(?s:.*)documents")
        tab.go("#/jobs/verify-disk")
        tab.wait(".grid tr", r"\Ashed ✕ ✕ 2 failed\npi ✕ ✓ 1 failed\nnas ✓ ✓\Z")
        self.assertTrue(tab.fits_a_phone())
        tab.page("click", ".grid a.bad")
        tab.wait(".log .stderr .bold.fg1", r"\AFAILED\Z")
        tab.wait(".log .fg2", r"\A(passed\n?){6}\Z")
        self.click("Retry on shed")
        fleet.wait_until(lambda: any(task["round"] == 2 and task["outcome"] for run in self.nas.runs("verify-disk") for task in run["tasks"]),
                         30, "the retry has failed")
        tab.wait(".grid tr", r"\Ashed ✕ ✕ 2 failed\npi ✕ ✓ 1 failed\nnas ✓ ✓\Z")
        self.sample.broken.write_text("")
        tab.page("click", "td.when a >> nth=-1")
        self.click("Retry failed tasks")
        tab.wait(".grid tr", r"\Ashed ✓ ✕ 1 failed\nnas ✓ ✓\npi ✓ ✓\Z")
        tab.go("#/jobs/firmware")
        tab.wait(".grid tr", r"\A\w+ ✕ 1 failed\Z")
        self.click("Continue rollout")
        tab.wait(".grid tr", r"\A(\w+ (✕ )?✓.*\n?){3}\Z")

    def check_log(self):
        tab, path = self.tab, self.fleet.path("downloaded")
        self.nas.add("long", "--node", "pi", "--shell", r"printf 'a Nee\033[38;2;250;20;20mdle (\nred\033[m \377\n'; seq 9000")
        self.nas.run("run", "long", "--wait")
        tab.go("#/run/long")
        tab.wait("[aria-label=Log]", r"Only the end is shown.* 9000\Z")
        self.assertGreater(tab.page("evaluate", "document.querySelector('.log').offsetWidth"), 1200)
        tab.page("fill", "[type=search]", "needle (")
        tab.wait("[aria-label=Log]", "1 line matches a Needle \\( red \ufffd 1$")
        self.assertEqual((tab.call("texts", "mark"), tab.call("texts", ".log .fg1")), (["Nee", "dle ("], ["dle (", "red"]))
        self.assertRegex(tab.call("download", "button:text('Download')", path), r"^long-\w{8}\.log$")
        with open(path, "rb") as file:
            self.assertEqual(file.read(), b"a Nee\033[38;2;250;20;20mdle (\nred\033[m \377\n" + b"".join(b"%d\n" % n for n in range(1, 9001)))

    def check_data(self):
        path, data = self.fleet.path("downloaded"), "<b>\u202e\033" + "x" * 3000
        self.nas.add("fed", "--event", "feed", "--", "true")
        self.nas.run("run", "fed", "--data", data, "--wait")
        self.tab.go("#/run/fed")
        self.tab.wait(".data pre", r"^<b>\\u\{202e\}\\u\{1b\}x+…$")
        self.tab.call("download", ".data button", path)
        with open(path, "rb") as file:
            self.assertEqual(file.read(), data.encode())

    def check_batches(self):
        tab = self.tab
        tab.go("#/batches")
        tab.wait("main", "There are no batches")
        self.sample.broken.write_text("shed")
        self.sample.hold.touch()
        self.sample.submit("render", 5)
        tab.wait("tr", "^render . ?running 3 ok, 1 failed, 1 running")
        self.assertEqual([self.attributes(".progress", name) for name in ("aria-valuenow", "aria-valuemax")], [["4"], ["5"]])
        tab.go("#/now")
        tab.wait(".note", "1 batch has unsuccessful tasks: render")
        self.click("batch render")
        tab.wait("tbody tr", r"\A2 frame-2 . ?failed exit 1 .*\Z")
        self.assertTrue(tab.fits_a_phone())
        self.click("2")
        tab.wait(".log", "rendering frame-2")
        for label in ("render", "Cancel batch…", "Cancel batch"):
            self.click(label)
        tab.wait("tbody tr", "^5 frame-5 . ?cancelled")
        self.sample.broken.write_text("")
        self.sample.hold.unlink()
        self.click("Retry failed tasks")
        tab.wait(".counts", r"\A5 ok\Z")
        tab.wait("tbody tr", r"\A(\d frame-\d . ?ok.*\n?){5}\Z")

    def check_run_form(self):
        tab, witness = self.tab, pathlib.Path(self.fleet.path("versions"))
        self.nas.add("deploy", "--event", "deploy", "--spread", "all", "--where", "role=sensor",
                     "--shell", f'echo "$KATYDID_NODE $KATYDID_EVENT_DATA" >>{witness}')
        tab.go("#/jobs/deploy")
        self.click("Run now…")
        tab.wait(".run-form", "all 2 nodes only pi only shed Run without data on 2 nodes")
        self.assertTrue(tab.fits_a_phone())
        self.fill(data="--help $(id)")
        tab.page("selectOption", "[name=on]", "shed")
        self.click("Run on shed")
        tab.wait("main", "Requested a run.*ok shed")
        self.click("Run now…")
        self.fill(data="v2")
        self.click("Run on 2 nodes")
        tab.wait("[aria-label=Runs] tr", "ok .*2 tasks")
        self.assertCountEqual(witness.read_text().splitlines(), ["shed --help $(id)", "pi v2", "shed v2"])
        self.nas.add("load", "--param", "TO=prod", "--param-values", "TO=prod,test", "--param-description", "TO=the database",
                     "--param", "TAG=", "--node", "nas", "--shell", f"echo $TO $TAG >{witness}")
        tab.page("evaluate", FORGE_DEFAULTS)
        tab.go("#/jobs/load")
        tab.wait("main", "No runs yet")
        self.click("Run now…")
        tab.wait(".run-form", "TO: the database")
        self.assertEqual(tab.page("inputValue", "[name=param-TAG]"), "")
        self.assertTrue(tab.fits_a_phone())
        tab.page("selectOption", "[name=param-TO]", "test")
        self.fill(**{"param-TAG": "v3"})
        self.click("Run on nas")
        fleet.wait_until(lambda: witness.read_text() == "test v3\n", 30, "load has got the form's values")

    def check_failing_node(self):
        tab = self.tab
        self.sample.broken.write_text("shed")
        self.nas.run("run", "verify-disk", "--wait", status=fleet.FAILED)
        for _ in range(2):  # successes elsewhere must not hide the failure
            self.nas.run("run", "verify-disk", "--on", "pi", "--wait")
        tab.go("#/now")
        tab.wait(".chips li", r"\A✕ ?shed failing verify-disk\n✓ ?nas\n✓ ?pi\Z")
        tab.go("#/nodes")
        self.click("1 failing")
        tab.wait("main > table tbody tr", r"\Ashed ✕ ?failing verify-disk.*\Z")
        self.click("shed")
        tab.wait("h1", "shed ✕ ?failing verify-disk")
        tab.wait("[aria-label=Runs] tbody tr", r"\A.* verify-disk . ?failed exit 1.*\n.* deploy . ?ok")
        tab.wait(".log", "checking shed .*bad sectors")
        self.assertTrue(tab.fits_a_phone())
        self.sample.broken.write_text("")
        self.nas.run("run", "verify-disk", "--on", "shed", "--wait")
        tab.wait("h1", "shed ✓ ?alive")
        self.click("Unsuccessful")
        tab.wait("[aria-label=Runs] tbody", r"\A(?!.*✓).*verify-disk . ?failed")

    def check_avoided_node(self):
        """Checks a node that fails a job which then succeeds elsewhere, so that the job is healthy."""
        self.nas.add("picky", "--prefer", "shed", "--shell", "test $KATYDID_NODE != shed")

        def is_avoided():
            has_succeeded = self.nas.run("run", "picky", "--wait", status=None).returncode == fleet.DONE
            return has_succeeded and "finding_node_avoided" in [found["text_code"] for found in self.nas.status()["findings"]]
        fleet.wait_until(is_avoided, 30, "shed is avoided")
        self.tab.go("#/nodes/shed")
        self.tab.wait("main", "^shed ✕ ?failing picky job picky works on other nodes")
        self.nas.run("rm", "picky")

    def check_first_views(self):
        """Checks what a view loads into a new tab: the bytes on the wire until it is drawn, and which libraries."""
        tab = self.tab
        for view, selectors, libraries in (("now", ["tbody tr"], set()), ("edit", [".form", ".explanation"], {"job_document.js"}),
                                           ("jobs/snapshot", [".box", ".uplot"], {"graph_layout.js", "trend_plot.js"})):
            tab.tab(self.web)
            tab.page("addInitScript", f"sessionStorage['katydid.token'] = '{self.web.token}'")
            tab.page("goto", f"{self.web.url}/#/{view}")
            for selector in selectors:
                tab.page("waitForSelector", selector)
            fleet.wait_until(lambda: not tab.call("texts", ".waiting"), 30, "the view has loaded")
            sizes = dict(tab.page("evaluate", "performance.getEntries().filter((one) => one.transferSize).map((one) => [one.name, one.transferSize])"))
            self.assertEqual({url.rpartition("/")[2] for url in sizes} & {"page.js", *LIBRARIES}, {"page.js", *libraries})
            self.report(f"first view of {view}", sum(sizes.values()) / 1000, "kB", "<= 300")
            self.assertLessEqual(sum(sizes.values()), FIRST_VIEW_BYTES_MAX)

    def check_offline_node(self):
        self.sample.pi.kill()
        fleet.wait_until(lambda: self.nas.status()["members"]["dead"], 60, "pi is offline")
        self.nas.run("run", "snapshot")
        self.tab.wait(".grid tr", r"^pi ✓ ✓ ! ?offline")
        self.tab.wait(".grid tr", r"^(nas|shed) ✓$")
        self.tab.wait("[aria-label='Runs by node']", "moved from pi to")
        self.tab.go("#/nodes/pi")
        self.tab.wait("h1", r"^pi ✕ ?offline for \w+$")

    def check_workers(self):
        """Checks a fleet that is too large to be listed whole. Two of its workers run."""
        tab, workers = self.tab, [self.fleet.node(f"dev{number}") for number in range(1, 27)]
        token = self.nas.run("invite", "--worker", "--uses", "26", "--label", "role=device").stdout
        for node in workers:
            node.run("join", "-", "--name", node.name, stdin=token)
        for node in workers[-2:]:
            node.start("--no-beacon")
        tab.go("#/now")
        tab.wait("[aria-label=Nodes]", "1 offline · 4 alive · 24 unconfirmed")
        tab.go("#/edit")
        self.fill(yaml="katydid: 1\njobs: {probe: {shell: test $KATYDID_NODE != dev25, spread: all, where: {role: device}}}")
        self.fill(user=getpass.getuser())
        self.assertNotIn("all fine", tab.wait("[aria-label=Explanation]", ".*will not run.*")[0])
        self.fill(workers="yes")
        self.save("probe")
        self.click("Run now…")
        tab.wait(".run-form", "24 of 26 nodes are offline")
        self.click("Run on 26 nodes")
        tab.wait("[aria-label=Runs]", "1 ok, 1 failed")
        tab.page("click", "td.when a")
        tab.wait("[aria-label=Tasks]", "Reason node dev25 . ?failed.*Show all 26")
        tab.go("#/nodes/dev25")
        tab.wait("[aria-label='If this node fails']", "all of them would keep running.*probe keeps running")
        workers[-1].kill()
        tab.wait("[aria-label='If this node fails']", "1 of them cannot run on any other node.*probe ! ?will not run")
        tab.go("#/jobs/probe")
        tab.wait("[aria-label='Runs by node']", "dev25 ✕ 1 failed dev26 ✓ ! ?offline .*! ?14 of the others offline")


if __name__ == "__main__":
    fleet_case.main()
