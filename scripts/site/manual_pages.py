"""Turns a manual page into Markdown. Its sections become headings, so the search finds each, and mandoc's HTML stays between them."""

import re
import subprocess
from pathlib import Path

HEADING = re.compile(r'<h([12]) class="S[hs]" id="([^"]*)">(.*?)</h\1>', re.DOTALL)
FRAME = re.compile(r'<table class="(head|foot)">.*?</table>|</?section[^>]*>|<div class="manual-text">', re.DOTALL)
REFERENCE = re.compile(r'<a class="Xr">([\w-]+)\((\d)\)</a>')


def title_of(page: Path) -> str:
    return f"{page.stem}({page.suffix[1:]})"


def convert(page: Path) -> str:
    html = subprocess.run(["mandoc", "-T", "html", "-O", "fragment", page], check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout
    body = FRAME.sub("", html).strip().removesuffix("</div>")
    body = REFERENCE.sub(lambda reference: link_to_page(reference, page.parent), body)

    # The split gives the text before the first heading, and then the level, the anchor, the title and the text of each section.
    parts = HEADING.split(body)[1:]
    blocks = [f"# {title_of(page)}"]
    for level, anchor, title, text in zip(parts[0::4], parts[1::4], parts[2::4], parts[3::4]):
        plain_title = " ".join(re.sub(r"<[^>]+>", "", title).split())
        blocks.append(f"{'#' * (int(level) + 1)} {plain_title} {{#{anchor}}}")
        blocks.append(f'<div class="man">{text}</div>')
    return "\n\n".join(blocks) + "\n"


def link_to_page(reference: re.Match[str], directory: Path) -> str:
    """The pages of other programs, such as ssh(1), get no link."""
    name, section = reference.groups()
    text = f"{name}({section})"
    return f'<a href="{name}.{section}.html">{text}</a>' if (directory / f"{name}.{section}").exists() else text
