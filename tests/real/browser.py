# browser.py - a real Chromium with one tab, driven by playwright-core, which the build has fetched with the page.
import json
import os
import re
import shutil
import subprocess

import fleet
import processes

PAGE = os.path.join(os.path.dirname(fleet.BINARY), "page")
CHROMIUM = shutil.which("chromium-headless-shell")
PATIENCE_S = 30


def missing():
    """Why the page cannot be looked at here; "": it can."""
    if not os.path.exists(os.path.join(PAGE, "page.c")):
        return "this build has left the page out; cmake says why"
    return "" if CHROMIUM else "chromium-headless-shell is not installed"


class Browser:
    def __init__(self):
        script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "browser.mjs")
        self.process = subprocess.Popen(["node", script, PAGE, CHROMIUM], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True, preexec_fn=processes.die_with_the_test)

    def call(self, *words):
        """A command of browser.mjs."""
        print(json.dumps(words), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline() or '{"error": "the browser has ended"}')
        assert "error" not in answer, f"{str(words)[:300]}: {answer['error']}"
        return answer["value"]

    def page(self, method, *words):
        """A method of playwright's Page: click, fill, evaluate, screenshot..."""
        return self.call("page", method, *words)

    def tab(self, http):
        """A new one, which knows nothing, and for which a request to elsewhere is a fault."""
        self.call("tab", http.url, PATIENCE_S * 1000 * fleet.PATIENCE)

    def open(self, http):
        self.tab(http)
        self.page("goto", http.link)
        self.wait(".bar", "live")

    def go(self, place):
        self.page("evaluate", f"location.hash = {json.dumps(place)}")

    def text(self, selector="main"):
        """A line for each element, with single spaces."""
        return "\n".join(" ".join(text.split()) for text in self.call("texts", selector))

    def wait(self, selector, pattern):
        """The match, once the text has one."""
        try:
            return fleet.wait_until(lambda: re.search(pattern, self.text(selector), re.M), PATIENCE_S, f"{selector} says {pattern}")
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.text('body')[:3000]}\n{self.faults()}") from None

    def faults(self):
        """Since the last call: errors of the console, which has those of the CSP too, dialogs, requests to elsewhere."""
        return self.call("faults")

    def close(self):
        self.process.communicate(timeout=PATIENCE_S * fleet.PATIENCE)
