# browser.py - drives one tab of a real Chromium through playwright-core, which the web page's build downloads.
import json
import os
import re
import shutil
import subprocess

import fleet
import needs
import processes

PAGE = os.path.join(os.path.dirname(fleet.BINARY), "page")
CHROMIUM = shutil.which("chromium-headless-shell")
HAS_NODE = ["node", "-e", "process.exit(parseInt(process.versions.node) >= 20 ? 0 : 1)"]
PROGRAMS = needs.Need("Node.js 20 or later, chromium-headless-shell and playwright-core, which a build from the source archive does not fetch",
                      lambda: shutil.which("node") and subprocess.call(HAS_NODE) == 0 and CHROMIUM
                      and os.path.isdir(f"{PAGE}/node_modules/playwright-core"))
PATIENCE_S = 30


def missing():
    """Returns the reason why browser tests cannot run here, or "" if they can."""
    return next((need.reason for need in (needs.page, PROGRAMS) if not need.is_met()), "")


class Browser:
    def __init__(self):
        script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "browser.mjs")
        self.process = subprocess.Popen(["node", script, PAGE, CHROMIUM], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True, preexec_fn=processes.die_with_the_test)

    def call(self, *words):
        """Sends a command to browser.mjs and returns its result."""
        print(json.dumps(words), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline() or '{"error": "the browser has ended"}')
        assert "error" not in answer, f"{str(words)[:300]}: {answer['error']}"
        return answer["value"]

    def page(self, method, *words):
        """Calls a method of Playwright's Page, such as click, fill, evaluate or screenshot."""
        return self.call("page", method, *words)

    def tab(self, http):
        """Opens a new tab with no stored state. Requests to any other origin are recorded as faults."""
        self.call("tab", http.url, PATIENCE_S * 1000 * fleet.PATIENCE)

    def open(self, http):
        self.tab(http)
        self.page("goto", http.link)
        self.wait(".bar", "live")

    def go(self, place):
        self.page("evaluate", f"location.hash = {json.dumps(place)}")

    def text(self, selector="main"):
        """Returns the text of the matching elements, one line each, with whitespace collapsed."""
        return "\n".join(" ".join(text.split()) for text in self.call("texts", selector))

    def wait(self, selector, pattern):
        """Waits until the text of `selector` matches `pattern` and returns the match."""
        try:
            return fleet.wait_until(lambda: re.search(pattern, self.text(selector), re.M), PATIENCE_S, f"{selector} matches {pattern}")
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.text('body')[:3000]}\n{self.faults()}") from None

    def fits_a_phone(self):
        """Returns whether the current view needs no sideways scrolling on a screen of 390 pixels."""
        self.page("setViewportSize", {"width": 390, "height": 844})
        width = self.page("evaluate", "document.documentElement.scrollWidth")
        self.page("setViewportSize", {"width": 1280, "height": 800})
        return width <= 390

    def faults(self):
        """Returns the console errors (including CSP violations), dialogs and foreign requests since the last call."""
        return self.call("faults")

    def close(self):
        self.process.communicate(timeout=PATIENCE_S * fleet.PATIENCE)
