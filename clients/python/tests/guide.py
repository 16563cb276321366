"""Builds an application from the code in docs/python.md, so that the two cannot differ."""

import re
import shutil
from pathlib import Path

TESTS = Path(__file__).parent
PAGE = (TESTS.parents[2] / "docs/python.md").read_text()


def blocks(language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL)


def build_application(directory: Path, client_arguments: str) -> set[str]:
    """Copies `application`, and appends each recipe to the file that its first line names."""
    shutil.copytree(TESTS / "application", directory)
    names = set()
    for block in blocks("python"):
        name = block.partition("\n")[0].removeprefix("# ")
        names.add(name)
        with (directory / name).open("a") as file:
            file.write("\n\n" + block.replace('"http://127.0.0.1:7080"', client_arguments))
    return names
