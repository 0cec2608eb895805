"""The file that marks a recovered database. It is in the data directory, so the standbys copy it."""
from pathlib import Path


def read_id(data: Path) -> str | None:
    try:
        return (data / "recovered").read_text().partition("\n")[0]
    except FileNotFoundError:
        return None


def read_description(data: Path) -> str:
    return (data / "recovered").read_text().splitlines()[-1] if read_id(data) else ""


def write(data: Path, recovery_id: str, description: str) -> None:
    """recover.sh prints the description."""
    (data / "recovered").write_text(f"{recovery_id}\n{description}\n")
