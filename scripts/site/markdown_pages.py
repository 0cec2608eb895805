"""Rewrites GitHub's Markdown for MkDocs, whose parser wants four spaces for each level of a list, and empty lines around each block."""

import re
from collections.abc import Callable, Iterator

ITEM = re.compile(r"(-|\d+\.) +")
FENCE = re.compile(r"`{3,}")
CODE_OR_LINK = re.compile(r"(?P<code>`+).+?(?P=code)|\]\((?P<target>[^)\s]+)\)")


def convert(text: str, retarget: Callable[[str], str]) -> str:
    """retarget gives the new target of each link."""
    return "\n".join(convert_blocks(text.splitlines(), retarget)) + "\n"


def convert_blocks(lines: list[str], retarget: Callable[[str], str]) -> Iterator[str]:
    index = 0
    while index < len(lines):
        line = lines[index]
        begins_block = index == 0 or not lines[index - 1].strip()
        if FENCE.match(line):
            end = find_end_of_fence(lines, index)
            yield from ["", *lines[index:end], ""]
        elif begins_block and line.startswith("    "):
            end = find_end_of_indented(lines, index, 4)
            yield from ["```", *(code[4:] for code in lines[index:end]), "```"]
        elif item := ITEM.match(line):
            end = find_end_of_indented(lines, index, item.end())
            first, *rest = convert_blocks([part[item.end():] for part in lines[index:end]], retarget)
            yield from ["", f"{item.group(1)} {first}", *(f"    {part}" for part in rest)]
        else:
            end = index + 1
            yield CODE_OR_LINK.sub(lambda found: f"]({retarget(found['target'])})" if found["target"] else found[0], line)
        index = end


def find_end_of_fence(lines: list[str], start: int) -> int:
    fence = lines[start].rstrip().rstrip("abcdefghijklmnopqrstuvwxyz")
    return lines.index(fence, start + 1) + 1


def find_end_of_indented(lines: list[str], start: int, width: int) -> int:
    """Returns the index behind the last line that has this indent. Empty lines between them belong to the block."""
    end = start + 1
    for index in range(start + 1, len(lines)):
        if lines[index].startswith(" " * width):
            end = index + 1
        elif lines[index].strip():
            break
    return end
