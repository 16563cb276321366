"""Builds an application from the code in docs/guides/python.md, so that the two cannot differ."""

import re
import shutil
from pathlib import Path

from servers import PATIENT

TESTS = Path(__file__).parent
PAGE = (TESTS.parents[2] / "docs/guides/python.md").read_text()
PER_KEY_PAGE = (TESTS.parents[2] / "docs/guides/per-key.md").read_text()
URL = '"http://127.0.0.1:7080"'


def blocks(language: str, page: str = PAGE) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```$", page, re.MULTILINE | re.DOTALL)


def build_application(directory: Path, *urls: str, timeout: float = PATIENT) -> set[str]:
    """Copies `application`, and appends each example to the file that its first line names."""
    shutil.copytree(TESTS / "application", directory)
    names = set()
    for block in blocks("python") + blocks("python", PER_KEY_PAGE):
        name = block.partition("\n")[0].removeprefix("# ")
        names.add(name)
        code = block.replace(f"[{URL}]", f'{list(urls)}, "TIMEOUT": {timeout}')
        with (directory / name).open("a") as file:
            file.write("\n\n" + code.replace(URL, f"{list(urls)}, timeout={timeout}"))
    return names
