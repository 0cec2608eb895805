"""collect.py DIRECTORY: writes the pages and the settings from which MkDocs makes the site.

The pages keep their paths in the repository, so the links between them stay as they are.
"""

import json
import os
import re
import shutil
import sys
from functools import partial
from pathlib import Path

import manual_pages
import markdown_pages

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
INDEX = ROOT / "docs/README.md"
SHOWN_BY_BROWSERS = {".png", ".svg", ".json"}


def list_sections() -> dict[str, list[Path]]:
    """The start pages have the order of the manual's index, and the others that of their titles."""
    index = INDEX.read_text(encoding="utf-8")
    return {
        "Start": sorted(ROOT.glob("docs/start/*.md"), key=lambda page: index.index(f"start/{page.name}")),
        "Guides": sorted(ROOT.glob("docs/guides/*.md"), key=sorting_title),
        "Reference": sorted(ROOT.glob("docs/reference/*.md"), key=sorting_title),
        "Examples": [ROOT / "examples/README.md", *sorted(ROOT.glob("examples/*/**/README.md"))],
        "Internals": [ROOT / "CONTRIBUTING.md", *sorted(ROOT.glob("docs/internals/**/*.md"))],
    }


def sorting_title(page: Path) -> str:
    return title_of(page).lower()


def title_of(page: Path) -> str:
    return page.read_text(encoding="utf-8").partition("\n")[0].lstrip("# ").replace("`", "")


def retarget(page: Path, pages: set[Path], site: Path, target: str) -> str:
    """Returns the target of a link in the site. A file that is no page, such as a unit, is copied there."""
    path, hash_sign, anchor = target.partition("#")
    if not path or re.match(r"[a-z]+:", path):
        return target
    linked = (page.parent / path).resolve()
    if linked.is_dir():
        linked = linked / "README.md" if (linked / "README.md").exists() else list_directory(linked, site)
    if linked in pages:
        return os.path.relpath(linked, page.parent) + hash_sign + anchor
    if linked.is_relative_to(site):
        return os.path.relpath(linked, site / page.parent.relative_to(ROOT))

    # A browser would only offer to save a file of another type.
    suffix = "" if linked.suffix in SHOWN_BY_BROWSERS else ".txt"
    write(site / f"{linked.relative_to(ROOT)}{suffix}", linked.read_bytes())
    return os.path.relpath(linked, page.parent) + suffix


def list_directory(directory: Path, site: Path) -> Path:
    """A web server may show no directories, so a link to one leads to the names of its files."""
    listing = site / directory.relative_to(ROOT) / "files.txt"
    write(listing, "".join(f"{file.relative_to(ROOT)}\n" for file in sorted(directory.iterdir())).encode())
    return listing


def write(file: Path, content: bytes) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)


def name_in_navigation(page: Path) -> dict[str, str]:
    return {title_of(page): str(page.relative_to(ROOT))}


def main(directory: Path) -> None:
    site = directory / "pages"
    sections = list_sections()
    last = [ROOT / "CHANGELOG.md", ROOT / "SECURITY.md"]
    pages = {ROOT / "README.md", INDEX, *last, *(page for section in sections.values() for page in section)}
    for page in pages:
        text = markdown_pages.convert(page.read_text(encoding="utf-8"), partial(retarget, page, pages, site))
        write(site / page.relative_to(ROOT), text.encode())

    manuals = sorted(ROOT.glob("man/*.[1-8]"))
    for manual in manuals:
        write(site / f"man/{manual.name}.md", manual_pages.convert(manual).encode())

    groups = {title: [name_in_navigation(page) for page in section] for title, section in sections.items()}
    groups["Manual pages"] = [{manual_pages.title_of(manual): f"man/{manual.name}.md"} for manual in manuals]
    order = ["Start", "Guides", "Reference", "Manual pages", "Examples", "Internals"]
    navigation = [
        {"Overview": "README.md"}, name_in_navigation(INDEX), *({title: groups[title]} for title in order), *map(name_in_navigation, last),
    ]
    shutil.copy(HERE / "site.css", site)
    shutil.copy(HERE / "site.js", site)

    # JSON is YAML too.
    settings = (HERE / "mkdocs.yml").read_text(encoding="utf-8")
    write(directory / "mkdocs.yml", f"{settings}nav: {json.dumps(navigation)}\n".encode())


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
