# Names, addresses and passwords come from the variables of db@.service and of its script.
etcd:
  # Each member serves only its own machine, so Patroni must not look for the others.
  use_proxies: true

bootstrap:
  # All instances share these settings. A deployment applies your changes, except to one that 'patronictl edit-config' has changed.
  dcs:
    # A standby replaces a lost primary after ttl seconds. If the primary's etcd hangs, loop_wait + 3 * retry_timeout pass until it tells
    # the standbys that it is alive, so keep that sum well below ttl.
    ttl: 20
    loop_wait: 2
    retry_timeout: 5
    # PostgreSQL acknowledges a commit only when a standby has it, and only that standby may take over.
    synchronous_mode: true
    synchronous_mode_strict: true
    # That standby may lack a part of the log, such as the unused end of an archived segment, but never a commit. So no lag bars it.
    maximum_lag_on_failover: 1099511627776
    # A primary that has crashed gives up its role if it is not back within these seconds.
    primary_start_timeout: 15
    # Without etcd, the primary goes on while it reaches all standbys.
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
      parameters:
        # A machine that returns takes the log that it has missed from the primary, and older log from the archive.
        wal_keep_size: 1GB
  # This counts only for a new database.
  initdb: [encoding: UTF8, locale: C.UTF-8, data-checksums]

postgresql:
  use_unix_socket: true
  basebackup: [checkpoint: fast]
  remove_data_directory_on_rewind_failure: true
  pg_hba:
    # Only the unit's user can enter the directory of the socket.
    - local all postgres trust
    - host all all all scram-sha-256
    - host replication postgres all scram-sha-256
  # These parameters prevail over those above, and over patronictl.
  parameters:
    unix_socket_directories: RUNTIME_DIRECTORY
    # monitor/commits.py needs these three to notice a cancelled commit.
    log_destination: stderr
    log_min_messages: warning
    update_process_title: 'on'
    # Commits wait this long for a synchronous standby that has died.
    wal_sender_timeout: 10s
    wal_receiver_timeout: 10s
    wal_retrieve_retry_interval: 1s
    # A standby that hangs must not fill the primary's disk.
    max_slot_wal_keep_size: 4GB
    # The clients of a dead machine would otherwise keep their locks for two hours.
    tcp_keepalives_idle: 10
    tcp_keepalives_interval: 2
    tcp_keepalives_count: 5
    tcp_user_timeout: 60s
