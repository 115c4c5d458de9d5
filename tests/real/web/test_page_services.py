# test_page_services.py - a service in the web page, in a real browser: its versions, its nodes' health, and the way back.
import browser
import fleet
import fleet_case
import http_client
import needs


@needs.page
@browser.PROGRAMS
class Services(fleet_case.FleetCase):
    def test_a_rejected_version_is_reverted(self):
        tab = browser.Browser()
        self.addCleanup(tab.close)
        hub = self.fleet.first_node("hub")
        self.fleet.join("till", hub, "--worker")
        hub.add("pos", "--restart", "always", "--spread", "all", "--workers", "--shell", "sleep 600")
        fleet.wait_until(lambda: hub.ask("show", "pos")["rollout"]["summary"] == "v1 on 2", 30, "the service runs")
        hub.run("set", "pos", "--shell", "echo no database; false", "--wait", status=1)
        web = http_client.by_web(hub)
        self.addCleanup(web.close)
        tab.open(web)
        tab.go("#/jobs/pos")
        tab.wait("[aria-label=Versions]", r"v1 on 2 .*Version 2 was rejected.* v1 ✕ ?failed .* v1 – ?called off")
        self.assertNotRegex(tab.text(), "Next|moved from|Run now|Lateness")
        self.assertTrue(tab.fits_a_phone())
        tab.page("click", "a:text-is('Log')")
        tab.wait(".log", "no database")
        tab.go("#/nodes")
        tab.wait("main", "hub this node")
        tab.page("waitForSelector", "main .waiting", {"state": "detached"})
        self.assertNotIn("failing", tab.text())

        tab.go("#/jobs/pos")
        tab.page("click", "button:text-is('Revert to version 1…')")
        tab.page("click", ".revert .primary")
        tab.wait("[aria-label=Versions]", "v3 on 2")
        self.assertEqual(tab.faults(), [])


if __name__ == "__main__":
    fleet_case.main()
