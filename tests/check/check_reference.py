# check_reference.py - docs/reference/ matches the generator's output and covers every variable and exit code.
#
# Job-file keys need no comparison: the reader accepts exactly the rows of the table that the generator prints,
# and the generator fails on a row without a description.
import pathlib
import re
import subprocess
import sys
import tempfile

import tree

REFERENCE = pathlib.Path(tree.ROOT, "docs/reference")


def found_in_product(pattern):
    paths = [path for path in tree.files(".c", ".h") if path.startswith("node/")]
    return {match for path in paths for match in re.findall(pattern, "\n".join(tree.lines_of(path)))}


def stale_pages(generator):
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([generator, folder], check=True)
        pages = sorted(pathlib.Path(folder).iterdir())
        assert pages
        for page in pages:
            saved = REFERENCE / page.name
            if not saved.exists() or saved.read_text() != page.read_text():
                yield f"docs/reference/{page.name}: out of date; run tools/docs/generate"


def undocumented(page, names):
    assert names, page
    documented = re.findall(r"\w+", " ".join(re.findall(r"^\| `(.*?)`", (REFERENCE / page).read_text(), re.MULTILINE)))
    return [f"docs/reference/{page}: {name} is missing; add it to the help topic" for name in sorted(names)
            if name not in documented]


def main():
    variables = found_in_product(r'\(environment,\s+"([A-Z_]+)"')
    exit_codes = found_in_product(r"\bCOMMAND_[A-Z_]+ = (\d+),")
    violations = [*stale_pages(sys.argv[1]), *undocumented("environment.md", variables),
                *undocumented("exit-codes.md", exit_codes)]
    tree.end("reference", violations, len(list(REFERENCE.iterdir())))


main()
