# guide.py - runs the code blocks of a document as a reader would.
#
# Every line of a ```sh block must exit 0, or N if its comment is "exits N" or starts with "exits N;".
# A ```yaml, ```crontab, ```sql, ```snakemake, ```python, ```make or ```bash block whose first line is a comment with a file name is written to that file.
# A block that cannot run here is preceded by "<!-- not run by the guide test: REASON -->".
# A ```console block shows recorded output; see transcript.py.
import os
import pwd
import re
import subprocess
import tempfile

import fleet
import network
import transcript

BLOCK = re.compile(r"(?:(?P<excluded><!-- not run by the guide test: .* -->\n)|<!-- omit: (?P<omit>.*) -->\n)?"
                   r"```(?P<language>\w*)\n(?P<body>(?:.*\n)*?)```")


def read(path):
    with open(os.path.join(fleet.ROOT, path), encoding="utf-8") as file:
        return file.read()


def find_blocks(path, heading):
    """Returns the matches of BLOCK that can run here, in the whole document or under one heading."""
    text = read(path).split("<!-- not run by the guide test from here on:")[0]
    start = text.index(f"# {heading}\n") if heading else 0
    end = f"{text}\n##".index("\n##", start) if heading else len(text)
    return [block for block in BLOCK.finditer(text, start, end) if not block["excluded"]]


def blocks_of(path, heading=None):
    """Returns (language, text) of each of those blocks."""
    return [block.group("language", "body") for block in find_blocks(path, heading)]


def commands_of(path, heading):
    """Returns the lines of the first block under a heading, for a test that provides the machine that they need."""
    return BLOCK.search(read(path).split(f"## {heading}\n")[1])["body"].splitlines()


def follow(path, node, heading=None):
    """Runs the blocks on `node`, in the fleet's directory `scratch`. Returns the output of the commands."""
    folder = node.fleet.path("scratch")
    os.makedirs(folder, exist_ok=True)
    outputs, latest, transcripts = [], {}, []
    for block in find_blocks(path, heading):
        language, body = block.group("language", "body")
        if os.geteuid() != 0:
            body = re.sub(r"(--user |user: )root", rf"\g<1>{pwd.getpwuid(os.geteuid()).pw_name}", body)
        if language == "sh":
            printed = [run_line(line, node, folder) for line in body.splitlines()]
            latest = dict(zip(map(transcript.command_of, block["body"].splitlines()), printed))
            outputs += printed
        elif language == "console":
            transcripts.append((block, latest))
        elif language in ("yaml", "crontab", "sql", "bash", "snakemake", "python", "make"):
            with open(os.path.join(folder, body.split()[1]), "w", encoding="utf-8") as file:
                file.write(body)
    assert outputs, f"{path} has no commands"
    for block, printed in reversed(transcripts):  # recording moves the text after a block
        check_or_record(path, block, printed, node)
    return "".join(outputs)


def check_or_record(path, block, outputs, node):
    """Checks or rewrites a transcript from find_blocks(). `outputs` maps commands to what they have printed."""
    for command, _ in transcript.parse(block["body"]):
        assert command in outputs, f"{path}: a transcript shows `{command}`, which is not in the block before it"
    if not transcript.IS_RECORDING:
        transcript.check(path, block["body"], outputs, node.fleet.nodes)
        return
    text, body = read(path), transcript.record(block["body"], outputs, block["omit"], node)
    with open(os.path.join(fleet.ROOT, path), "w", encoding="utf-8") as file:
        file.write(text[:block.start("body")] + body + text[block.end("body"):])


def run_line(line, node, folder):
    environment = {**node.fleet.environment, "KATYDID_DIR": node.directory, "KATYDID_PASSPHRASE": "a long passphrase",
                   "PATH": f"{os.path.dirname(fleet.BINARY)}:{os.environ['PATH']}"}
    line = line.replace("katydid agent", f"katydid agent --listen {node.listen}:{network.PORT}")
    expected = re.search(r"# exits (\d+)(;|$)", line)
    # Output goes to a file because a command started in the background would keep a pipe open.
    with tempfile.TemporaryFile("w+") as output:
        status = subprocess.run([*node.prefix, "bash", "-o", "pipefail", "-c", line], cwd=folder, env=environment, check=False,
                                stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                timeout=120 * fleet.PATIENCE).returncode
        output.seek(0)
        text = output.read()
    assert status == (int(expected[1]) if expected else 0), f"{line}\nexit {status}\n{text}"
    if "katydid agent" in line:
        fleet.wait_until(lambda: node.run("status", status=None).returncode == fleet.DONE, 60, "the agent answers")
    return text
