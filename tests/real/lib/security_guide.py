# security_guide.py - reads the procedures in docs/guides/security.md, so that tests run them as documented.
import os
import re

import fleet


def procedures():
    """Returns the commands under each `###` heading of docs/guides/security.md, by title."""
    with open(os.path.join(fleet.ROOT, "docs", "guides", "security.md"), encoding="utf-8") as file:
        sections = file.read().split("\n### ")[1:]
    return {section.split("\n")[0]: [line.split("  #")[0].strip() for block in re.findall(r"```sh\n(.*?)```", section, re.S)
                                     for line in block.splitlines()] for section in sections}
