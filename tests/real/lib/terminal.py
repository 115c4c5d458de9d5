# terminal.py - runs a command on a pseudo-terminal, and answers its questions as a user does: after they appear.
import os
import pty
import select
import subprocess

import fleet

QUESTION = b"[y/N] "


class Terminal:
    """A running command of `node`. As a context manager, it kills the command if that has not ended."""

    def __init__(self, node, *arguments):
        self._keyboard, terminal = pty.openpty()
        self._process = subprocess.Popen(node.command(*arguments), stdin=terminal, stdout=terminal, stderr=terminal,
                                         env=node.fleet.environment)
        os.close(terminal)
        self.shown = b""  # all output that has been read

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait()
        os.close(self._keyboard)

    def next_question(self):
        """Reads output up to the next question. Returns False if the command ended instead, and fails if it stays silent."""
        start = len(self.shown)
        while not self.shown[start:].endswith(QUESTION):
            if not select.select([self._keyboard], [], [], 60 * fleet.PATIENCE)[0]:
                raise TimeoutError(f"the command neither asks nor ends after {self.shown[-500:]}")
            try:
                self.shown += os.read(self._keyboard, 65536)
            except OSError:  # a pty raises EIO when the other end is closed
                return False
        return True

    def answer(self, word):
        """Answers the question that next_question() has found, and all later ones. Returns the command's exit code.

        The command discards what is typed before a question."""
        assert self.shown.endswith(QUESTION), self.shown
        os.write(self._keyboard, word + b"\n")
        while self.next_question():
            os.write(self._keyboard, word + b"\n")
        return self._process.wait()
