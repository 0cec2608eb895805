"""Renews the slot of a standby that has fallen behind by more than max_slot_wal_keep_size.

Such a slot is lost, and from version 18 on PostgreSQL lets no standby use it again. Patroni replaces it only from 4.1.4 on.
"""
from instance import log
from sql import LocalDatabase

# An early Patroni would not notice that a slot is gone, so this creates the new one too.
RENEW = """
    SELECT slot_name, pg_drop_replication_slot(slot_name), pg_create_physical_replication_slot(slot_name, true) FROM pg_replication_slots
    WHERE wal_status = 'lost' AND NOT active AND slot_name ~ '^db[0-9]+$'"""


def renew_lost(database: LocalDatabase) -> None:
    if database.find_role() == "primary":
        for name, *_ in database.query(RENEW):
            log(f"{name} has fallen behind by more than max_slot_wal_keep_size, so its replication slot begins anew.")
