# PostgreSQL on three machines, each with a member of etcd and a Patroni with this file. The other machines have their own `name`, and their own address in
# `restapi` and `postgresql`. Choose your own passwords. Start it as the user postgres: patroni patroni.yml
scope: main
name: pg1
restapi: { listen: '10.0.0.1:8008', connect_address: '10.0.0.1:8008', allowlist_include_members: true }

# The section `etcd` is for the v2 API. Name it `etcd3` if the v3 API is on.
# docs/reference/etcd-v3-api.md tells how a running cluster moves there.
# If etcd has users, add the `username` and `password` of one that may read and write /service/*.
etcd:
  hosts: 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379

bootstrap:
  dcs:
    # The standbys replace a lost primary after `ttl` seconds. That is at least loop_wait + 2 * retry_timeout.
    ttl: 30
    loop_wait: 10
    retry_timeout: 10
    # PostgreSQL acknowledges a row only when a standby has it, too. So a failover loses no row, and a primary that was frozen cannot accept one.
    synchronous_mode: true
    postgresql: { use_pg_rewind: true }
  initdb: [encoding: UTF8, data-checksums, auth: scram-sha-256]
  pg_hba: [host all all samenet scram-sha-256, host replication all samenet scram-sha-256]

postgresql:
  listen: 10.0.0.1:5432
  connect_address: 10.0.0.1:5432
  bin_dir: /usr/lib/postgresql/15/bin
  data_dir: /var/lib/postgresql/15/patroni
  basebackup: [checkpoint: fast]
  authentication:
    superuser: { username: postgres, password: choose-one }
    replication: { username: replicator, password: choose-another }
