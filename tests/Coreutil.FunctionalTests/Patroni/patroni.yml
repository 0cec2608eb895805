# Patroni as a client of a plain etcd with open ports. PatroniCluster puts in the addresses, the directories and shorter times.
scope: main
name: pg1
restapi: { listen: '10.0.0.1:8008', connect_address: '10.0.0.1:8008', allowlist_include_members: true }

etcd:
  hosts: 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379

bootstrap:
  dcs:
    ttl: 30
    loop_wait: 10
    retry_timeout: 10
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
