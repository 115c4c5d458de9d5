# check_scenarios.py - no scenario touches a node's core, so that a redesign of the core leaves the scenarios alone.
#
# A scenario may include a header of the core for a constant or a message format.
import os
import re

import tree

ADVICE = "use a control request or a query; see tests/sim/world/sim_report.h"
NOT_CODE = re.compile(r"""//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.S)
# The second form reaches the core through an argument of a wrapped function.
ACCESS = re.compile(r"\bcore\b|->self->|\bnet->fleet\b")
INCLUDE = re.compile(r'\s*#\s*include\s*["<]node/core/core_state\.h')


def is_scenario(path):
    return path.startswith("tests/sim/scenarios/") or os.path.basename(path).startswith("scenario_")


def violations_of(path, text):
    code = NOT_CODE.sub(lambda match: " " + "\n" * match.group().count("\n"), text)
    for number, (line, code_line) in enumerate(zip(text.split("\n"), code.split("\n")), 1):
        if INCLUDE.match(line) or ACCESS.search(code_line):
            yield f"{path}:{number}: touches a node's core: {ADVICE}"


def self_test():
    for line in ["if (node->core)", "f(&nodes[0].core->jobs);", "struct core *peer;", "f(net->self->now_ms);",
                 '#include "node/core/core_state.h"', 'f("http://a", node->core);', """f('"', node->core, "");"""]:
        assert len(list(violations_of("a.c", line))) == 1, line
    for line in ["// node->core", 'f("core");', "int score;", "sim->net->loss = 1;", '#include "node/core/effect.h"']:
        assert not list(violations_of("a.c", line)), line
    assert [text.split(":")[1] for text in violations_of("a.c", "/* core\ncore */\nnode->core")] == ["3"]
    assert is_scenario("tests/sim/scenarios/jobs/shared.h") and is_scenario("tests/sim/crossings/scenario_pairs.c")
    assert not is_scenario("tests/sim/world/scenario.c")


def main():
    self_test()
    paths = [path for path in tree.files(".c", ".h") if is_scenario(path)]
    tree.end("scenarios", [violation for path in paths for violation in violations_of(path, tree.text_of(path))], len(paths))


main()
