# transcript.py - records and checks the output that documents show.
#
# A ```console block is a transcript. Each "$ COMMAND" line repeats a command of the ```sh block before it, without its
# comment, and is followed by its output. To add one, write only the "$" lines and run tools/docs/record.
# "<!-- omit: REGEX -->" on the line before the block replaces the matching lines of output with "...".
#
# A transcript is stale if it has a word that the command no longer prints. Numbers, ids, times, names of nodes and users,
# order and additional output differ between runs, and are ignored. Omit lines whose words depend on timing or the machine.
#
#   KATYDID_RECORD   "1" rewrites transcripts instead of checking them
import os
import re
import socket

import fleet

IS_RECORDING = os.environ.get("KATYDID_RECORD") == "1"
LINE_COUNT_MAX = 14
VARYING = re.compile(r".*\d.*|[a-f]{4,}|ms|now|ago|root|UTC|Mon|Tue|Wed|Thu|Fri|Sat|Sun")


def parse(body):
    """Returns (command, output) of each command in a transcript."""
    return re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", body, re.M)


def command_of(line):
    return re.sub(r"  +# .*", "", line)


def stale_words(shown, printed, node_names):
    shown = re.sub(r"(?m)^ *[>|] .*", "", shown)  # quoted from other programs, whose versions differ
    missing = set(re.findall(r"\w+", shown)) - {*re.findall(r"\w+", printed), *node_names}
    return sorted(word for word in missing if not VARYING.fullmatch(word))


def check(path, body, outputs, node_names):
    """Fails if the transcript `body` is stale. `outputs` maps commands to what they have just printed."""
    for command, shown in parse(body):
        stale = stale_words(shown, outputs[command], node_names)
        assert not stale, f"{path}: `{command}` no longer prints {stale}; run `tools/docs/record {path}`. It prints:\n{outputs[command]}"


def record(body, outputs, omit, node):
    """Returns the transcript `body` with the new outputs. Refuses one that is long or names this machine."""
    private = {node.fleet.folder, fleet.ROOT, socket.gethostname(), fleet.LOGIN} - {"root", *node.fleet.nodes}
    result = ""
    for command, _ in parse(body):
        text = "".join("...\n" if omit and re.search(omit, line) else f"{line.rstrip()}\n" for line in outputs[command].splitlines())
        text = re.sub(r"(?m)(^\.\.\.\n)+", "...\n", text)
        assert text.count("\n") <= LINE_COUNT_MAX, f"`{command}` prints more than {LINE_COUNT_MAX} lines; omit some:\n{text}"
        for name in private:
            assert not re.search(rf"(?<!\w){re.escape(name)}\b", text), f"`{command}` prints {name}; omit that line:\n{text}"
        result += f"$ {command}\n{text}"
    return result
