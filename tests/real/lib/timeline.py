# timeline.py - checks of the timeline and the run panel for test_page.py. Runs are located by their pixels on the
# canvas.
import os
import re

import fleet

CANVAS = ".plot canvas"
# JavaScript that finds the topmost 3 by 3 pixel area with a given style sheet color.
SPOT = """(() => {
    const canvas = document.querySelector(".plot canvas"), { width, height } = canvas, copy = new OffscreenCanvas(width, height).getContext("2d");
    copy.drawImage(canvas, 0, 0);
    const { data } = copy.getImageData(0, 0, width, height), wanted = parseInt(getComputedStyle(canvas).getPropertyValue("--%s").slice(1), 16);
    const has = (at) => (data[4 * at] << 16 | data[4 * at + 1] << 8 | data[4 * at + 2]) === wanted;
    for (let at = 0; at < width * height; at++)
        if (has(at) && [1, 2, width, width + 2, 2 * width, 2 * width + 2].every((step) => has(at + step))) return { x: at %% width + 1, y: (at / width | 0) + 1 };
})()"""
TALK = r"""printf 'one \033[31mred\033]0;title\007\033[0m \377 \303'; read -r _ < %s; printf '\244\n10%%%%\rdone\n'; sleep 0.1; echo oh >&2
read -r _ < %s; seq 60000; exit 3"""


def point_at(tab, colour, pattern):
    """Hovers over an area of the given color until its tooltip matches `pattern`. Returns the position."""
    def is_explained():
        spot = tab.page("evaluate", SPOT % colour)
        if spot:
            tab.page("hover", CANVAS, {"position": spot, "force": True})  # the canvas may have been redrawn smaller
        return spot if spot and re.search(pattern, tab.text(".tip")) else None
    return fleet.wait_until(is_explained, 30, f"a {colour} area has the tooltip {pattern}")


def wait_address(tab, pattern):
    return fleet.wait_until(lambda: re.search(pattern, tab.page("url")), 30, f"the URL matches {pattern}")


def check_run(tab, home):
    """Checks that a new run appears live, and that clicking it shows its growing output and its event log."""
    gates = [home.fleet.path(name) for name in ("first", "second")]
    for gate in gates:
        os.mkfifo(gate)
    home.nas.add("talk", "--event", "never", "--node", "nas", "--shell", TALK % tuple(gates))
    tab.go("#/timeline?span_ms=3600000&job=talk")
    tab.wait(".account", "to now: no runs$")
    home.nas.run("run", "talk")
    tab.page("click", CANVAS, {"position": point_at(tab, "busy", "talk .? ?running on nas")})
    tab.wait(".log", r"\Aone red \ufffd\Z")
    tab.wait(".event-log tr", "nas manual run requested by")
    with open(gates[0], "w", encoding="utf-8"):
        tab.wait(".outcome", "running")
    tab.wait(".log .stdout", r"\Aone red \ufffd ä done\Z")
    tab.wait(".log .stderr", r"\Aoh\Z")
    with open(gates[1], "w", encoding="utf-8"):
        pass
    tab.wait(".event-log tr", "nas failed: exit 3")
    tab.wait("[aria-label=Log]", r"Only the end is shown.* 59999 60000\Z")
    assert len(tab.text(".log")) <= 200_000
    tab.page("goBack")
    point_at(tab, "bad", "talk .? ?failed on nas")
    home.nas.run("rm", "talk")


def check_moves(tab):
    """Checks keyboard navigation between runs, and moving the time window by keys, wheel, mouse and URL."""
    tab.go("#/timeline?span_ms=60000&job=check-door")
    tab.wait(".account", r": ([3-9]|\d\d+) runs")
    tab.page("press", CANVAS, "ArrowLeft")
    newest = tab.wait(".tip", r"check-door .* due [^,]*?(\d\d:\d\d:\d\d)")[1]
    tab.call("key", "ArrowLeft")
    before = tab.wait(".tip", rf"due [^,]*?(?!{newest})(\d\d:\d\d:\d\d)")[1]
    tab.call("key", "Enter")
    tab.wait("h1", f"check-door .*{before}")
    tab.wait(".log", "closed")
    tab.page("goBack")
    tab.wait(".account", " runs")
    tab.page("press", CANVAS, "-")
    wait_address(tab, "span_ms=120000&job=check-door$")
    tab.page("dragAndDrop", CANVAS, CANVAS, {"sourcePosition": {"x": 400, "y": 10}, "targetPosition": {"x": 700, "y": 10}})
    wait_address(tab, r"span_ms=120000.*until_ms=\d+")
    for _ in range(25):
        tab.page("dispatchEvent", CANVAS, "wheel", {"deltaY": 500, "clientX": 600})
    wait_address(tab, f"span_ms={31 * 86400000}")
    tab.page("press", CANVAS, "End")
    wait_address(tab, "job=check-door$")


def check_incidents(tab):
    tab.go("#/timeline?span_ms=900000&job=check-door")
    tab.wait(".account", r"\d+ duplicates?.* \d+ takeovers? · .*shed.* offline · pi partitioned .*no answer from shed")
    point_at(tab, "link", "took over check-door at")
    tab.go(f"#/timeline?span_ms={30 * 86400000}&node=nas&job=upload")  # a success and the failure share one pixel
    tab.page("click", CANVAS, {"position": point_at(tab, "bad", "upload .? ?failed on nas")})
    tab.wait(".log .stderr", "no route to host")
