"""All that happens before Patroni starts."""
import os
import shutil
import time
from pathlib import Path

import yaml

import pgbackrest
import recovery
import settings
import sizing
import switch
import versions
from instance import Instance, Refusal, log
from keys import EtcdError, Keys
from loops import repeat
from settings import Settings


def prepare(instance: Instance, keys: Keys, archives: bool) -> Path:
    """Writes the files of Patroni and pgBackRest, and returns the directory of PostgreSQL's programs. It waits for etcd."""
    repeat("The watch for a switch", 2, switch.watch(instance.app, keys))
    while True:
        try:
            return try_to_prepare(instance, keys, archives)
        except EtcdError as failure:
            log(f"Patroni cannot start yet, because {failure}")
            time.sleep(3)


def try_to_prepare(instance: Instance, keys: Keys, archives: bool) -> Path:
    remove_unfinished_copy(instance)
    config = read_config(instance)
    shared = settings.apply(instance, keys, config["bootstrap"]["dcs"])

    # The values of a recovery stay in the unit when its database is replaced.
    if os.environ["RECOVER_ID"] and keys.get(switch.KEY) is None:
        recovery.prepare(instance, keys)
    switch.follow(instance, keys)
    programs = versions.find_programs(versions.choose(instance, keys))

    if archives:
        pgbackrest.write_config(instance.recipe, instance.app, instance.runtime / "pgbackrest.conf")
    config["postgresql"]["bin_dir"] = str(programs)
    add_archive(instance, config, shared, archives)
    add_buffers(instance, config, shared)
    Path(os.environ["PATRONICTL_CONFIG_FILE"]).write_text(yaml.safe_dump(config))
    return programs


def remove_unfinished_copy(instance: Instance) -> None:
    """Patroni would wait for a person. A copy of the primary gets its label first, and its control file last."""
    if (instance.data / "backup_label").exists() and not instance.has_data:
        log("The copy of the primary was interrupted, so it begins again.")
        shutil.rmtree(instance.data)


def read_config(instance: Instance) -> Settings:
    text = (instance.recipe / "patroni.yml").read_text(encoding="utf-8-sig", errors="replace")
    try:
        return dict(yaml.safe_load(text.replace("RUNTIME_DIRECTORY", str(instance.runtime))))
    except yaml.YAMLError as failure:
        raise Refusal(f"patroni.yml is no valid YAML: {' '.join(str(failure).split())}") from failure


def add_archive(instance: Instance, config: Settings, shared: Settings, archives: bool) -> None:
    """The instance's own file would override patronictl, so a setting stays out if the user has an archive or a way to restore."""
    local = config["postgresql"]
    present = {*local, *settings.parameters_of(config), *(shared.get("postgresql") or {}), *settings.parameters_of(shared)}
    if archives and not present & {"archive_mode", "archive_command", "archive_library"}:
        local["parameters"]["archive_mode"] = "on"
    if not present & {"recovery_conf", "restore_command"}:
        local["recovery_conf"] = {"restore_command": f"{instance.recipe}/fetch-log %f %p"}


def add_buffers(instance: Instance, config: Settings, shared: Settings) -> None:
    """The files of initdb do not include the settings of overrides.py yet, and only a start reads this one."""
    if not instance.has_data and "shared_buffers" not in settings.parameters_of(shared):
        config["postgresql"]["parameters"].setdefault("shared_buffers", sizing.choose_memory(sizing.find_share())["shared_buffers"])
