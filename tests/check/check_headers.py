# check_headers.py - checks that each header starts with a description and has an include guard named after its path.
import os
import re

import tree


def violations_of(path, lines):
    name = os.path.basename(path)
    if not lines or not re.match(rf"// {re.escape(name)} - \S", lines[0]):
        yield f"{path}:1: the first line must be '// {name} - description'"
    guard = re.sub(r"[^A-Za-z0-9]", "_", path).upper()
    if f"#ifndef {guard}" not in lines:
        yield f"{path}: the include guard must be {guard}"


def main():
    assert len(list(violations_of("proto/base/base.h", ["// basic types"]))) == 2
    assert not list(violations_of("proto/base/base.h", ["// base.h - basic types", "#ifndef PROTO_BASE_BASE_H"]))
    paths = tree.files(".h")
    tree.end("headers", [violation for path in paths for violation in violations_of(path, tree.lines_of(path))], len(paths))


main()
