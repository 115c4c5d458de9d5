# test_page.py - the page in a real browser, against real agents: it tells the truth, and signs what it showed.
import json
import os
import re
import statistics
import sys
import time

import browser
import fleet
import scenes
import served
import story
import timeline

HOSTILE = "<img src=//evil.example/x onerror=alert(1)><script>alert(2)</script>"
FULL = fleet.count(0, 1)


class Page(story.Story):
    def setUp(self):
        self.tab = browser.Browser()
        self.addCleanup(self.tab.close)

    def assert_no_faults(self, *expected):
        self.assertEqual([fault for fault in self.tab.faults() if not any(word in fault for word in expected)], [])

    def tab_to(self, text):
        """By the Tab key alone; each stop on the way shows that it has the focus."""
        for _ in range(60):
            self.tab.call("key", "Tab")
            said, outline = self.tab.page("evaluate", """(({ activeElement: at } = document) => [at.ariaLabel ?? at.innerText,
                at === document.body || getComputedStyle(at).outlineStyle])()""")
            self.assertNotEqual(outline, "none", said)
            if said == text:
                return
        self.fail(f"the keyboard does not reach {text}")

    def assert_fits_a_phone(self):
        self.tab.page("setViewportSize", {"width": 390, "height": 844})
        self.assertLessEqual(self.tab.page("evaluate", "document.documentElement.scrollWidth"), 390)
        self.tab.page("setViewportSize", {"width": 1280, "height": 800})


class OneFleet(Page):
    """One browser and one fleet for all: to start them is most of the cost."""

    def test_a_fleet_from_its_first_day_into_trouble(self):
        self.home = scenes.Home(self.fleet, lambda node, *options, **more: node.start("--http", "0", *options, **more))
        self.nas = self.home.nas
        self.check_token()
        self.home.make_healthy()
        self.check_now()
        self.check_jobs()
        self.check_nodes()
        self.check_second_attempt()
        self.check_hostile_text()
        timeline.check_run(self.tab, self.home)
        if FULL:
            timeline.check_moves(self.tab)
        self.assert_no_faults()
        self.check_lost_node()
        self.tab.page("goto", "about:blank")
        self.home.make_troubled()
        web = served.by_web(self.nas)
        self.tab.faults()
        self.tab.open(web)
        self.check_trouble()
        timeline.check_trouble(self.tab)
        self.check_settling()
        self.check_signing()
        self.check_lying_agent()
        self.assert_no_faults()
        web.close()

    def check_token(self):
        tab = self.tab
        self.http = http = served.Served(re.findall(r"serving http://(\S+);", self.nas.log_text())[-1],
                                         self.nas.run("web", "--token").stdout.strip())
        self.assertEqual(http.fetch("/page.js", headers={"Accept-Encoding": "identity", "Authorization": None}).status, 406)
        tab.tab(http)
        tab.page("goto", f"{http.url}/#token=0000")
        tab.wait("main", "does not take that token")
        self.assert_no_faults("401")
        tab.page("fill", "[name=token]", http.token)
        tab.call("key", "Enter")
        tab.wait("main", "No problems 1 machine; 0 jobs .*There are no jobs yet")
        tab.go("#/settle")
        tab.wait("[aria-label='Notices not sent']", "There is no channel")
        tab.page("goto", http.link)
        fleet.wait_until(lambda: http.token not in tab.page("url"), 30, "the token has left the address")
        tab.page("reload")
        tab.wait(".bar", "as nas sees it . ?live")

    def check_now(self):
        tab = self.tab
        tab.wait("main", "No problems 3 machines; 8 jobs, 1 paused")
        tab.wait(".chips", "^. ?nas . ?pi . ?shed$")
        tab.wait("[aria-label=Running] tr", "backup nas . ?running")
        tab.wait("[aria-label='The next hour'] header", "4 jobs")
        tab.wait("[aria-label='The next hour'] td:nth-child(2)", r"\A((check-door|sensor)\n){2}report\nupload\Z")
        tab.wait("[aria-label=Lately] tr", "check-door . ?ok")
        self.assert_fits_a_phone()

    def check_jobs(self):
        tab = self.tab
        self.nas.run("apply", "-", stdin="katydid: 1\nnamespace: many\njobs:\n" + "".join(
            f"  j{number:02}: {{event: never, node: nas, user: nobody, shell: 'true'}}\n" for number in range(45)))
        self.tab_to("Jobs")
        tab.call("key", "Enter")
        tab.wait("h1", "Jobs 53")
        tab.wait("tr", "^scrub 0 3 1 \\* \\* .UTC. nas not yet paused nas")
        tab.page("waitForSelector", "tr:has-text('report') [aria-label='last outcomes: ok']")
        self.assertEqual(len(tab.call("texts", "tbody tr")), 50)
        self.assert_fits_a_phone()
        tab.page("click", "text=Next page")
        tab.wait("td:first-child", r"\Amany/j42\nmany/j43\nmany/j44\Z")
        tab.page("click", "button:text('Paused')")
        tab.wait("td:first-child", r"\Ascrub\Z")
        tab.page("click", "button:text('All')")
        tab.wait("h1", "Jobs 53")
        tab.call("key", "/")
        tab.call("type", "cert")
        tab.wait("h1", "1 of 53")
        self.assertTrue(tab.page("url").endswith("#/jobs?search=cert"))
        self.tab_to("certificates")
        tab.call("key", "Enter")
        tab.wait("dl", r"Next ((Mon|Thu) \d+ \w+ (\d+ )?)?04:00:00.*(Mon|Thu)")
        tab.wait(".read-only", "katydid web")
        self.assertEqual(tab.call("texts", "main button"), [])
        def heir_is_told():
            owner = self.nas.ask("owner", "certificates")["owner"]
            heir = self.nas.ask("owner", "certificates", "--without", owner)["owner"]
            return re.search(f"Owner {owner} .* {heir} would take it over", tab.text("dl"))
        fleet.wait_until(heir_is_told, 30, "the page tells who would take over")
        self.assert_fits_a_phone()

    def check_nodes(self):
        tab = self.tab
        tab.go("#/nodes")
        tab.wait("tr", r"^nas this one . ?alive \d running \d\d 0ms [\d.]+ [kM]B used, [\d.]+ [MGT]B free [\d.]+ role=storage")
        self.assert_fits_a_phone()
        tab.go("#/nodes?search=sensor")
        tab.wait("td:first-child", r"\Api\nshed\Z")
        tab.go("#/nodes/nas")
        tab.wait("[aria-label='If it dies']", "48 of them no other node may run.*backup ! ?stands still")
        self.assert_fits_a_phone()

    def check_second_attempt(self):
        """On another node than the one that serves the page; meanwhile its due time counts as failed."""
        tab, tried, gate = self.tab, self.fleet.path("tried"), self.fleet.path("again")
        os.mkfifo(gate)
        self.nas.add("again", "--event", "never", "--node", "pi", "--retry", "1", "--retry-delay", "1s",
                     "--shell", f"mkdir {tried} 2>&- && exit 1; echo second; cat {gate}")
        self.nas.run("run", "again")
        tab.go("#/timeline?span_ms=60000&job=again")
        tab.page("click", timeline.CANVAS, {"position": timeline.point_at(tab, "busy", "running on pi .*tried again")})
        tab.wait("main", "running .*tried again .*Log .* second")
        tab.page("click", ".story a[href*='run=']")
        tab.wait("main", "failed .*It is being tried again on pi")
        tab.go("#/jobs?search=again")
        tab.wait("tr", "^again .*running")
        with open(gate, "w", encoding="utf-8"):
            tab.go("#/now")
            tab.wait("[aria-label=Running] tr", "again pi")
        tab.wait("[aria-label=Lately] tr", "again . ?ok pi")
        self.nas.run("rm", "again")

    def check_hostile_text(self):
        tab = self.tab
        self.nas.add("evil", "--every", "30d", "--node", "nas", "--note", HOSTILE, "--directory", f"/{HOSTILE}", "--", "true")
        self.nas.add("loud", "--every", "30d", "--node", "nas", "--", "echo", HOSTILE)
        self.nas.run("run", "evil", "--wait", status=fleet.FAILED)
        self.nas.run("run", "loud", "--wait")
        for place, selector in (("#/now", ".findings"), ("#/jobs/evil", "tr")):
            tab.go(place)
            tab.wait(selector, re.escape(HOSTILE[:30]))
            self.assertEqual(tab.call("texts", "main img, body script"), [])
        tab.go("#/jobs/loud")
        tab.page("click", "td.when a")
        tab.wait("main", re.escape(HOSTILE))
        tab.go(f"#/nodes/{HOSTILE}")
        tab.wait("main", re.escape(HOSTILE) + " There is no node")
        for job in ("evil", "loud"):
            self.nas.run("rm", job)

    def check_lost_node(self):
        self.tab.go("#/now")
        self.nas.kill()
        self.tab.wait("body", "not connected Not connected since")
        self.nas.start("--http", str(self.http.port), "--no-beacon")
        self.tab.wait(".bar", "live")
        self.assertNotIn("Not connected", self.tab.text())

    def check_trouble(self):
        tab = self.tab
        tab.wait("h1", "Needs attention")
        for line in ("node shed has been offline", "job upload: failed; katydid why upload .* on nas: exit 12",
                     "channel phone cannot send", "node pi was cloned"):
            tab.wait(".findings li", line)
        tab.wait(".note.warn", "1 job was changed in two places")
        tab.wait("[aria-label=Lately]", "In part: no answer from shed")
        tab.wait(".chips li", "shed away for")
        tab.go("#/jobs?show=failed")
        tab.wait("tr", "^upload every 30m nas . ?failed")
        tab.page("waitForSelector", "tr:has-text('upload') [aria-label='last outcomes: ok, failed']")
        self.assertNotIn("certificates", tab.text())

    def check_settling(self):
        tab = self.tab
        tab.go("#/settle")
        tab.wait("[aria-label='Ran twice'] tr", "check-door . ?ok on (nas|pi) ?. ?ok on (?!\\1)(nas|pi)")
        tab.wait("[aria-label=Clones] tr", r"^pi 127\.[\d.]+:\d+")
        tab.wait("[aria-label='Notices not sent']", "channel phone cannot send")
        tab.wait("[aria-label=Conflicts] tr", "^report")
        self.assert_fits_a_phone()
        tab.page("click", "text=choose among 2")
        other = tab.wait("[aria-label='The other version']", r"every: \D*(\d+m)")[1]
        tab.page("click", "text=Go on from this one")
        tab.wait(".difference div", rf"^\+ every: \D*{other}")
        tab.page("click", "text=Sign as")
        tab.wait("[role=status]", "Signed")
        self.assertRegex(self.nas.run("show", "report", status=None).stdout, rf"\A\s*report:\s+every: \D*{other}")
        tab.go("#/settle")
        tab.wait("[aria-label=Conflicts]", "No job was changed in two places")

    def check_signing(self):
        tab, shown = self.tab, lambda: self.nas.run("show", "scrub", status=None).stdout
        tab.go("#/jobs/scrub")
        tab.wait("main button", "Resume")
        self.tab_to("Resume")
        tab.call("key", "Enter")
        tab.wait("main button", "Pause")
        self.assertNotIn("paused", shown())
        tab.page("click", "text=Run now")
        tab.wait("[aria-label=Runs] tr", "ok nas")
        tab.page("click", "text=Edit")
        text = tab.page("inputValue", "textarea")
        tab.page("fill", "textarea", text.replace("0 3 1", "0 33 1"))
        tab.wait("[role=alert]", r"line \d+: .*33")
        self.assertTrue(tab.page("isDisabled", "text=Sign as"))
        tab.page("fill", "textarea", text.replace("0 3 1", "30 4 2"))
        tab.wait(".explanation", "04:30")
        tab.wait(".difference div", r"^- cron: .?0 3 1.*\n\+ cron: .?30 4 2")
        tab.wait(".difference .good", r"\A\+ cron")
        self.assert_fits_a_phone()
        self.nas.run("set", "scrub", "--note", "of a colleague")
        tab.page("click", "text=Compare with theirs")
        tab.wait(".difference div", "^- note: .*of a colleague")
        self.assertIn("0 3 1", shown())
        tab.page("click", "text=Sign as")
        tab.wait("[role=status]", "Signed")
        self.assertIn("30 4 2", shown())
        tab.go("#/edit")
        tab.wait(".explanation", "^hello")
        tab.page("click", "text=Sign as")
        tab.wait("[role=status]", "Signed")
        self.nas.run("show", "hello")

    def check_lying_agent(self):
        """Asked for one job, it tells of another."""
        tab = self.tab
        tab.page("evaluate", """void (fetch = ((honest) => (url, options) =>
            honest(url.replace("v1/job?job=hello", "v1/job?job=scrub"), options))(fetch))""")
        tab.go("#/jobs/hello")
        tab.wait("dl", "30 4 2")
        tab.page("click", "text=Pause")
        tab.wait("[role=status]", "is paused")
        self.assertEqual([self.nas.ask("show", job, status=None)["paused"] for job in ("hello", "scrub")], [True, False])
        tab.wait("[aria-label=Definition]", "hello:")


class Measured(Page):
    """For tools/measure."""

    def setUp(self):
        if not FULL:
            self.skipTest("tools/measure page")
        super().setUp()
        self.works = scenes.Works(self.fleet)
        self.node, self.http = self.works.first, self.works.http

    def shown_at(self, condition):
        """A script: the time at which the first frame in which that holds has been drawn."""
        return f"""new Promise((done) => {{
            const look = () => ({condition}) && (observer.disconnect(), requestAnimationFrame(() => setTimeout(() => done(Date.now()))));
            const observer = new MutationObserver(look);
            observer.observe(document, {{ subtree: true, childList: true, characterData: true }});
            look();
        }})"""

    def first_view(self, place, condition):
        """(ms, kB) in a tab that has nothing but the token."""
        self.tab.tab(self.http)
        self.tab.page("addInitScript", f"sessionStorage['katydid.token'] = '{self.http.token}'; window.shown = {self.shown_at(condition)}")
        self.tab.call("count")
        self.tab.page("goto", f"{self.http.url}/{place}")
        took_ms = self.tab.page("evaluate", "shown.then((at) => at - performance.timeOrigin)")
        time.sleep(1)  # what is asked for after the first picture counts too
        return took_ms, self.tab.call("received") / 1000

    def event_ms(self, number):
        """From the end of a command to the picture that shows it."""
        job = f"mark{number}"
        self.node.add(job, "--event", "never", "--", "true")
        time.sleep(2)  # events come one by one here; a stream of them is shown at the page's pace
        rows = "[...document.querySelectorAll('[aria-label=Lately] tbody tr')]"
        self.tab.page("evaluate", f"void (window.shown = {self.shown_at(f'{rows}.some((row) => row.textContent.includes({json.dumps(job)}))')})")
        self.node.run("run", job, "--wait")
        return self.tab.page("evaluate", "shown") - served.ms(self.http.parts("/v1/runs", "run", job=job)[0]["ended"])

    def check_absence_among_many_jobs(self):
        """It is over, so only the story knows of it, behind a line for each job."""
        other = self.fleet.node("hall-1-press-2")
        other.kill()
        self.works.wait_for(self.works.DEAD_COUNT + 1, "dead")
        other.start("--no-beacon")
        self.works.wait_for(self.works.ALIVE_COUNT, "alive")
        self.tab.go("#/timeline?span_ms=3600000")
        self.tab.wait(".account", "21 nodes away .*Take-overs after")

    def test_three_hundred_nodes_and_ten_thousand_jobs(self):
        whole = "document.querySelector('tbody tr') && !document.querySelector('.waiting')"
        for view in ("now", "jobs", "nodes", f"nodes/{self.node}"):
            times, sizes = zip(*(self.first_view(f"#/{view}", whole) for _ in range(7)))
            self.report(f"first view of {view}, median of 7", statistics.median(times), "ms", "<= 1000")
            self.report(f"first view of {view}, slowest", max(times), "ms", "<= 1000")
            self.report(f"first view of {view}, over the wire", max(sizes), "kB", "<= 300")
            self.assertLessEqual(max(sizes), 300)
        self.tab.open(self.http)
        self.tab.wait(".findings li", r"\A20 nodes are offline.*\n(job read-the-meter-of-line-\d: failed.*\n){5}and 2 more jobs\Z")
        self.assert_fits_a_phone()
        delays = [self.event_ms(number) for number in range(11)]
        self.report("from the end of a run to its picture, median of 11", statistics.median(delays), "ms", "<= 100")
        self.report("from the end of a run to its picture, slowest", max(delays), "ms", "<= 100")
        self.check_absence_among_many_jobs()
        self.assert_no_faults()


if __name__ == "__main__":
    if browser.missing():
        print(f"skipped: {browser.missing()}")
        sys.exit(story.SKIPPED)
    story.main()
