# test_page_chains.py - chain runs in the web page, in a real browser: the grid, and the view of one chain run.
import pathlib

import browser
import fleet
import fleet_case
import http_client
import needs

JOBS = """katydid: 1
defaults: {%(user)s}
jobs:
  stop: {shell: "true"}
  dump: {after: stop, shell: "echo dumping; while test -e %(hold)s; do sleep 0.1; done; test ! -e %(broken)s"}
  upload: {after: dump, spread: shards 2, shell: "true"}
  start: {after: {jobs: [upload], outcome: any}, shell: "echo started"}
"""


@needs.page
@browser.PROGRAMS
class Chains(fleet_case.FleetCase):
    def test_a_chain_run_fails_and_is_repaired(self):
        tab = browser.Browser()
        self.addCleanup(tab.close)
        node = self.fleet.node("one")
        node.init()
        node.start()
        hold, broken = (pathlib.Path(self.fleet.path(name)) for name in ("hold", "broken"))
        node.run("apply", "-", stdin=JOBS % {"user": "user: root" if fleet.USER else "", "hold": hold, "broken": broken})
        node.run("run", "stop", "--wait", "--chain")
        web = http_client.by_web(node)
        self.addCleanup(web.close)
        tab.open(web)
        tab.go("#/jobs/stop")
        tab.wait(".chains thead", "^Began stop dump upload start$")

        broken.touch()
        node.run("run", "stop")
        tab.wait(".chains tbody tr", r"✕ ?failed .* ✓ .* ✕ .* – not reached ✓ .*\n.*✓ ?ok( ✓ [\w ]+){4}$")
        self.assertTrue(tab.fits_a_phone())
        tab.page("click", ".chains [aria-label^='start: ok']")
        tab.wait(".log", "started")
        tab.wait("p.outcome", "^✕ ?failed .*dump")
        tab.page("click", ".box.absent")
        tab.wait(".step", "^Step upload .*not reached .*dump")
        self.assertTrue(tab.fits_a_phone())

        hold.touch()
        broken.unlink()
        tab.page("click", ".box.bad")
        tab.wait(".log", "dumping")
        tab.page("click", "button:text-is('Retry')")
        tab.wait(".box", r"^dump . ?running \d.*\nupload . ?waiting")
        tab.wait("p.outcome", "running")
        hold.unlink()
        tab.wait("main", "✓ ?ok 4 steps: 4 ok")
        tab.page("click", ".box:has-text('upload')")
        tab.wait("[aria-label=Tasks]", "shard 2/2 ✓ ?ok")
        tab.go("#/jobs/start")  # its two runs in the repaired chain run give one row
        tab.wait(".chains tbody .state", r"\A✓ ?ok\n✓ ?ok\Z")
        self.assertEqual(tab.faults(), [])


if __name__ == "__main__":
    fleet_case.main()
