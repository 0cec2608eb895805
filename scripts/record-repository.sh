#!/usr/bin/env bash
# Sets up a cluster with backups, alerts, private ports and a password, and saves its files, its repository and its answers in /mnt.
# record-host.sh runs this script on a host with systemd.
set -euo pipefail
# shellcheck source=scripts/record-common.sh
. "$(dirname "$0")/record-common.sh"
need_recording_host
export PATH=/opt/bin:$PATH
worker=11111111111111111111111111111111

set_secrets() {
  local name
  for name in vault cluster; do
    printf '%s\n' RESTIC_REPOSITORY=/srv/repository "RESTIC_PASSWORD=password-of-$name" | fleetctl secret set $name
  done
  echo 'visitor:open sesame' | fleetctl secret set logins
  echo ALERT_URL=http://127.0.0.1:9000/ | fleetctl secret set pager
}

# start_with_data NAME: no backup of the unit is due for a century, and its snapshots stay for as long as fleet allows.
start_with_data() {
  unit "$1.service" '[Service]' "StateDirectory=$1" "ExecStartPre=/bin/touch /var/lib/$1/note" 'ExecStart=/bin/sleep infinity' \
    '[X-Fleet]' Backup=vault BackupPause=no BackupCalendar=2199-01-01 BackupKeep=68y
  fleetctl deploy --wait 0s "/run/$1.service"
}

write_restored_copy() {
  echo 'in the snapshot' >/var/lib/restored/note
  fleetctl data backup restored
  echo 'set aside' >/var/lib/restored/note
  fleetctl data restore restored
}

write_moved_copy() {
  echo 'before the move' >/var/lib/moved/note
  fleetctl data move moved $worker
  echo 'after the move' >/srv/worker-lib/moved/note
}

start_sites() {
  local site=('[Service]' 'ExecStart=/opt/bin/coreutil paas-monitor' '[X-Fleet]' "MachineID=$machine")
  unit private.service "${site[@]}" Port=8081 Check=/status Route=http://private.test RoutePassword=logins
  unit down.service "${site[@]}" Port=8082 Check=/missing Route=http://down.test
  fleetctl deploy --wait 0s /run/private.service
  fleetctl start --no-block /run/down.service
}

enable_alerts() {
  cat >receiver.js <<'PROGRAM'
require('http').createServer((request, response) => request.on('end', () => response.end()).pipe(process.stdout)).listen(9000)
PROGRAM
  systemd-run --quiet --property StandardOutput=file:/run/messages node /root/receiver.js
  until_true fleetctl alerts enable pager
}

save_answers() {
  mkdir /mnt/answers
  fleetctl data list -o json >/mnt/answers/copies
  fleetctl data list --snapshots -o json >/mnt/answers/snapshots
  # Only the API shows all tags of a snapshot.
  curl -fsS --unix-socket /run/fleet.sock http://localhost/fleet/v1/x-data/backups | grep '"dataId"' >/mnt/answers/backups
  # The exit code 1 says that there are alerts.
  fleetctl alerts -o json >/mnt/answers/alerts || grep RouteIsDown /mnt/answers/alerts
}

save_files() {
  systemctl stop "node-$worker" confd fleet etcd
  rm -rf /var/lib/fleet/data/cache "/srv/$worker"/{,fleet/}data/cache
  mkdir /mnt/root
  cp -RH --parents /etc/machine-id /etc/default/fleet /etc/systemd/system/{etcd,fleet}.service.d /root/receiver.js /srv \
    /var/lib/{coreutil,etcd,fleet,moved,restored,.fleet-data} /mnt/root
}

cd /root
./coreutil setup --address 127.0.0.1 --ingress --private-ports --private-ports-allow 192.0.2.7
set_secrets
enable_alerts
start_sites
start_with_data restored
start_with_data moved
mkdir /srv/worker-lib
join_worker $worker 2383 --property BindPaths=/srv/worker-lib:/var/lib
write_restored_copy
write_moved_copy
fleetctl data backup restored
fleetctl data backup moved
until_true grep RouteIsDown /run/messages
coreutil setup --backup cluster
save_answers
save_files
