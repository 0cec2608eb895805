"""The names and places of one instance of db@.service."""
import os
from dataclasses import dataclass
from pathlib import Path


class Refusal(Exception):
    """The values ask for something impossible, so another start would fail in the same way."""


class Obstacle(Exception):
    """This machine is not ready, but may be at the next start."""


@dataclass(frozen=True)
class Instance:
    app: str
    name: str
    port: int
    api_address: str
    state: Path
    runtime: Path
    recipe: Path

    @staticmethod
    def from_environment() -> "Instance":
        return Instance(
            app=os.environ["PATRONI_SCOPE"],
            name=os.environ["PATRONI_NAME"],
            port=int(os.environ["PORT"]),
            api_address=os.environ["PATRONI_RESTAPI_LISTEN"],
            state=Path(os.environ["STATE_DIRECTORY"]),
            runtime=Path(os.environ["RUNTIME_DIRECTORY"]),
            recipe=Path(os.environ["FETCH_DIRECTORY"]),
        )

    @property
    def data(self) -> Path:
        return self.state / "data"

    @property
    def has_data(self) -> bool:
        return (self.data / "global" / "pg_control").exists()


def log(text: str) -> None:
    os.write(1, f"{text}\n".encode())


def replace_file(path: Path, text: str) -> None:
    """Readers see the old text or the new one. Nothing is synced, because these files are in memory."""
    staged = path.with_name(f"{path.name}.new")
    staged.write_text(text)
    staged.replace(path)
