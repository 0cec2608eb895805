#!/usr/bin/env bash
# Runs examples/postgres on one machine, and saves the bucket with its archive, and the recipe's keys, in /mnt.
# record-host.sh runs this script on a host with systemd.
set -euo pipefail
# shellcheck source=scripts/record-common.sh
. "$(dirname "$0")/record-common.sh"
need_recording_host

start_bucket() {
  echo 127.0.0.1 localhost bucket.test >/etc/hosts
  mkdir -p /srv/store/backups
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bucket.test -keyout bucket.key -out /srv/bucket.pem
  systemd-run --quiet /root/rclone serve s3 --addr 127.0.0.1:9000 --cert /srv/bucket.pem --key /root/bucket.key \
    --auth-key ann,s3cret /srv/store
  until_true curl -sS --cacert /srv/bucket.pem https://bucket.test:9000
  printf '%s\n' RESTIC_REPOSITORY=s3:https://bucket.test:9000/backups RESTIC_PASSWORD=password-of-vault RESTIC_CACERT=/srv/bucket.pem \
    AWS_ACCESS_KEY_ID=ann AWS_SECRET_ACCESS_KEY=s3cret >/mnt/vault.env
  fleetctl secret set vault </mnt/vault.env
}

# The one machine has room for only one instance, whose commits must then wait for no standby.
prepare_recipe() {
  sed -i s/^Instances=3/Instances=1/ postgres/db@.service
  sed -i '/synchronous_mode/s/true/false/' postgres/patroni/patroni.yml
  postgres/prepare.sh pg
}

# deploy SECRET_OF_THE_BUCKET
deploy() { fleetctl deploy --wait 0s --app pg --set-file postgres/postgres.values --set "BACKUP=$1" postgres/{db@,login}.service; }

# sql DATABASE STATEMENT …
sql() { printf '%s;\n' "${@:2}" | fleetctl exec --app pg db psql -At --set ON_ERROR_STOP=on "$1"; }

# An encrypted backup cannot be compressed, so this removes what no test reads before the archive begins.
shrink_databases() {
  local database
  sql postgres 'ALTER DATABASE template1 IS_TEMPLATE false' 'DROP DATABASE template1' 'ALTER DATABASE template0 ALLOW_CONNECTIONS true'
  for database in template0 postgres app; do
    sql $database 'DROP SCHEMA information_schema CASCADE' 'DELETE FROM pg_description' 'DELETE FROM pg_statistic' \
      'DELETE FROM pg_collation WHERE oid >= 10000' 'VACUUM FULL'
  done
  sql postgres 'ALTER DATABASE template0 ALLOW_CONNECTIONS false' 'SELECT pg_switch_wal()' CHECKPOINT
}

# The first push comes before the archive exists. PostgreSQL would then pause for a minute, unless a reload wakes its archiver.
has_backup() { sql postgres 'SELECT pg_reload_conf()' && grep ^Works: /run/pg-db/archive-status; }

has_archived() { find /srv/store -name "$1-*" | grep .; }

write_archive() {
  local segment
  sql app 'CREATE TABLE notes (note text)' "INSERT INTO notes VALUES ('in the backup')"
  fleetctl exec --app pg db patronictl edit-config --force --pg work_mem=9MB
  until_true grep 9MB /var/lib/private/pg-db-1/data/patroni.dynamic.json
  deploy vault
  until_true has_backup
  sql app "INSERT INTO notes VALUES ('in the log')"
  segment=$(sql app 'SELECT pg_walfile_name(pg_switch_wal())')
  until_true has_archived "$segment"
}

save_files() {
  cp -R /srv/store /mnt
  etcdctl dump /patroni >/mnt/keys
  grep /patroni/pg/archive /mnt/keys
}

cd /root
install coreutil /usr/bin
coreutil --install /usr/bin
# The recipe listens on one port of both 127.0.0.1 and the address of the machine, so these must differ.
coreutil setup --address 127.0.0.2
start_bucket
prepare_recipe
deploy none
shrink_databases
write_archive
save_files
