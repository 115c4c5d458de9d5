# test_completion.py - tab completion in real shells on a real terminal. Tests zsh and fish if they are installed.
import os
import shlex
import subprocess

import fleet
import fleet_case
import needs
import suite

# Maps each shell to (start command, command that enables completion).
SHELLS = {
    "bash": ("bash --norc", "source <(katydid completion bash)"),
    "zsh": ("zsh -f", "autoload -U compinit; compinit -D -u; source <(katydid completion zsh)"),
    "fish": ("fish --no-config", "set fish_autosuggestion_enabled 0; katydid completion fish | source"),
}
# Pairs of typed text and the completion that Tab should add.
LINES = (
    ("timel", "ine"),
    ("--json --dir node timel", "ine"),
    ("help timel", "ine"),
    ("help exit-c", "odes"),
    ("service ins", "tall"),
    ("notify add phone file:/x --no-t", "est"),
    ("add x --daily 02:30 --busy rep", "lace"),
    ("add x --busy=rep", "lace"),
    ("--dir node logs ni", "ghtly"),
    ("set --dir=node --env A=b lab/", "probe"),
    ("--dir node add x --node o", "ne"),
    ("apply som", "e.yaml"),
    ("--operator som", "e.yaml"),
    ("add x -- cat som", "e.yaml"),
)


@needs.program("tmux")
class Completion(fleet_case.FleetCase):
    def setUp(self):
        one = self.fleet.first_node()
        for name in ("nightly", "lab/probe"):
            one.add(name, "--every", "30d", "--shell", "true")
        self.folder = self.fleet.path("typed")
        os.mkdir(self.folder)
        os.symlink(one.directory, f"{self.folder}/node")
        os.symlink(fleet.BINARY, f"{self.folder}/katydid")
        os.mknod(f"{self.folder}/some.yaml")

    def tmux(self, *words):
        environment = {**self.fleet.environment, "PATH": f"{self.folder}:{self.fleet.environment['PATH']}"}
        return subprocess.run(["tmux", "-S", self.fleet.path("tmux"), "-f", "/dev/null", *words], env=environment,
                              check=True, capture_output=True, text=True).stdout

    def wait_shown(self, text):
        try:
            fleet.wait_until(lambda: text in self.tmux("capture-pane", "-p"), 20, f"the screen shows {text}")
        except AssertionError as error:
            self.fail(f"{error}\n{self.tmux('capture-pane', '-p').strip()}")

    def check(self, shell):
        command, setting = SHELLS[shell]
        self.tmux("new-session", "-d", "-x", "200", "-y", "50", "-c", self.folder, *shlex.split(command))
        try:
            self.tmux("send-keys", f"{setting}; printf 'rea%s\\n' dy", "Enter")
            self.wait_shown("ready")
            for typed, added in LINES:
                self.tmux("send-keys", "C-u", f"katydid {typed}", "Tab")
                self.wait_shown(f"katydid {typed}{added}")
        finally:
            self.tmux("kill-server")

    def test_bash_completes_commands_options_values_names_and_files(self):
        self.check("bash")

    @suite.slow
    @needs.program("zsh")
    def test_zsh_completes(self):
        self.check("zsh")

    @suite.slow
    @needs.program("fish")
    def test_fish_completes(self):
        self.check("fish")


if __name__ == "__main__":
    fleet_case.main()
