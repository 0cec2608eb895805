"""Brings the shared settings of patroni.yml to a running database, and keeps those that a user has changed with patronictl.

The key "settings" records what the recipe has asked for last. A setting that differs from that record is the user's.
"""
import json
from pathlib import Path
from typing import Any

import sizing
from instance import Instance, log
from keys import Keys

Settings = dict[str, Any]

# The recipe of 0.6.0 kept no record.
SETTINGS_OF_0_6: Settings = {
    "ttl": 20,
    "loop_wait": 2,
    "retry_timeout": 9,
    "synchronous_mode": True,
    "synchronous_mode_strict": True,
    "failsafe_mode": True,
    "postgresql": {"use_pg_rewind": True, "parameters": {"wal_keep_size": "1GB"}},
}


def merge(recorded: Settings, wanted: Settings, current: Settings, path: str = "") -> Settings:
    merged = dict(current)
    for name in sorted(recorded.keys() | wanted.keys()):
        old, new, present = recorded.get(name), wanted.get(name), current.get(name)
        if all(value is None or isinstance(value, dict) for value in (old, new, present)):
            merged[name] = merge(old or {}, new or {}, present or {}, f"{path}{name}.") or None
        elif present == old:
            merged[name] = new
        elif new not in (old, present):
            log(f"{path}{name} stays {json.dumps(present)}, as set with patronictl, although the recipe has {json.dumps(new)}.")
    return {name: value for name, value in merged.items() if value is not None}


def read_cached(data: Path) -> Settings:
    """Returns Patroni's copy of the shared settings in a data directory."""
    try:
        return dict(json.loads((data / "patroni.dynamic.json").read_text()))
    except (FileNotFoundError, ValueError):
        return {}


def apply(instance: Instance, keys: Keys, wanted: Settings) -> Settings:
    """Returns the settings that hold now."""
    parameters = {"max_connections": sizing.choose_connections(keys, sizing.find_share())} | parameters_of(wanted)
    return share(instance, keys, wanted | {"postgresql": (wanted.get("postgresql") or {}) | {"parameters": parameters}})


def share(instance: Instance, keys: Keys, wanted: Settings) -> Settings:
    """An interruption before the record does no harm, because the next start finds no difference."""
    key = f"{instance.app}/config"
    while True:
        record = keys.get("settings")
        stored = keys.get(key)
        current = json.loads(stored) if stored else read_cached(instance.data)
        recorded = json.loads(record) if record else SETTINGS_OF_0_6
        merged = merge(recorded, wanted, current) if current else wanted
        if (stored and merged == current) or keys.swap(key, stored, json.dumps(merged)):
            keys.put("settings", json.dumps(wanted, sort_keys=True))
            return merged


def inherit(instance: Instance, keys: Keys, source: Settings) -> None:
    """Gives a recovered database the parameters of its source, such as max_connections, except those that lead to an archive."""
    key = f"{instance.app}/config"
    parameters = parameters_of(source)
    inherited = {name: value for name, value in parameters.items() if not name.startswith(("archive_", "restore_", "recovery_"))}
    while True:
        stored = keys.get(key)
        current = json.loads(stored or "{}")
        current.setdefault("postgresql", {})["parameters"] = parameters_of(current) | inherited
        if keys.swap(key, stored, json.dumps(current)):
            return


def parameters_of(settings: Settings) -> Settings:
    return dict((settings.get("postgresql") or {}).get("parameters") or {})
