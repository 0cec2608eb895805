"""The names in PostgreSQL's log. It consists of numbered segments, and each promotion continues it on a new timeline."""
from dataclasses import dataclass


def parse_position(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def history_name(timeline: int) -> str:
    return f"{timeline:08X}.history"


@dataclass(frozen=True)
class History:
    """The way to a timeline. It has the position at which each earlier one was left."""

    timeline: int
    ends: dict[int, int]

    @staticmethod
    def parse(timeline: int, text: str) -> "History":
        lines = [line.split() for line in text.splitlines() if line.strip() and not line.startswith("#")]
        return History(timeline, {int(words[0]): parse_position(words[1]) for words in lines})

    def contains(self, timeline: int, position: int) -> bool:
        """False for what a former primary wrote after it was replaced."""
        return timeline == self.timeline or position <= self.ends.get(timeline, -1)

    def name_segment(self, number: int, segment_bytes: int) -> str:
        """The segment in which a timeline ends belongs to the next one, which has copied its beginning."""
        timeline = min((old for old, end in self.ends.items() if number < end // segment_bytes), default=self.timeline)
        high, low = divmod(number, (1 << 32) // segment_bytes)
        return f"{timeline:08X}{high:08X}{low:08X}"
