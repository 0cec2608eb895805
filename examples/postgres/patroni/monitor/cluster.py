"""What Patroni has recorded in etcd about the instances."""
import json
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Cluster:
    leader: str | None = None
    is_paused: bool = False

    # Only these standbys have all commits of sync_leader, so only they may take its role.
    sync_leader: str | None = None
    sync_standbys: tuple[str, ...] = ()

    # The address of PostgreSQL on each instance whose Patroni runs.
    urls: dict[str, str] = field(default_factory=dict)

    @staticmethod
    def parse(keys: dict[str, str]) -> "Cluster":
        sync = json.loads(keys.get("sync") or "{}")
        members = {key.removeprefix("members/"): json.loads(value) for key, value in keys.items() if key.startswith("members/")}
        return Cluster(
            leader=keys.get("leader"),
            is_paused=bool(json.loads(keys.get("config") or "{}").get("pause")),
            sync_leader=sync.get("leader"),
            sync_standbys=tuple(name for name in (sync.get("sync_standby") or "").split(",") if name),
            urls={name: member["conn_url"] for name, member in members.items() if "conn_url" in member},
        )

    def find_successors(self, primary: str | None) -> list[str]:
        """Returns the instances that Patroni would promote if this one stopped."""
        if self.is_paused or primary != self.sync_leader:
            return []
        return [name for name in self.sync_standbys if name in self.urls]
