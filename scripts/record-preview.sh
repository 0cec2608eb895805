#!/usr/bin/env bash
# Sets up a machine with a preview and with a primary and its standby, and saves its files, a backup and its answers in /mnt.
# record-host.sh runs this script on a host with systemd.
set -euo pipefail
# shellcheck source=scripts/record-common.sh
. "$(dirname "$0")/record-common.sh"
need_recording_host
export PATH=/opt/bin:$PATH ETCDCTL_ENDPOINT=unix:///run/etcd-root/etcd.sock

# Each instance answers with its number. The one that /srv/primary names passes CheckPrimary=.
deploy_database() {
  mkdir -p store/program
  echo 2 >/srv/primary
  cat >store/program/db.js <<'PROGRAM'
const instance = process.argv[2]
require('http').createServer((request, response) => {
  const isPrimary = require('fs').readFileSync('/srv/primary', 'utf8').trim() === instance
  response.statusCode = request.url === '/primary' && !isPrimary ? 503 : 200
  response.end(`instance ${instance}\n`)
}).listen(process.env.PORT)
PROGRAM
  cat >store/db@.service <<'UNIT'
[Service]
ExecStart=/usr/bin/node ${FETCH_DIRECTORY}/db.js %i
[X-Fleet]
Instances=2
Fetch=./program
Port=auto
Check=/
CheckPrimary=/primary
Route=http://db.test
UNIT
  fleetctl deploy --wait 0s --app store store
}

# The preview creates a directory and a volume. It also uses a volume that was there before, which its end must leave.
deploy_preview() {
  mkdir image preview
  touch image/empty
  tar -C image -c empty | docker import - box
  docker volume create pr-1-earlier
  cat >preview/web.service <<'UNIT'
[Service]
StateDirectory=@APP@
ExecStart=/opt/bin/coreutil paas-monitor
[X-Fleet]
Port=auto
Check=/status
Route=http://@APP@.test
Connect=store-db:15000
UNIT
  cat >preview/box.container <<'UNIT'
[Container]
Image=localhost/box
Exec=/coreutil paas-monitor
Volume=/opt/bin/coreutil:/coreutil:ro
Volume=own:/own
Volume=earlier:/earlier
[Service]
Restart=always
UNIT
  fleetctl deploy --wait 0s --app pr-1 --expire 8760h --share store-db --message 'a preview' preview
  echo 'in the directory' >/var/lib/pr-1/note
  echo 'in its own volume' >/var/lib/docker/volumes/pr-1-own/_data/note
  echo 'in the earlier volume' >/var/lib/docker/volumes/pr-1-earlier/_data/note
}

# A preview lasts for a year at most, so this moves the year of the stored deadline. All else is as the release wrote it.
postpone_deadline() {
  local key stored
  key=/_coreos.com/fleet/x-apps/pr-1
  stored=$(etcdctl get "$key")
  etcdctl set "$key" "${stored/\"deadline\":\"20/\"deadline\":\"21}" | grep '"deadline":"21'
  until_true sh -c 'fleetctl apps --fields expires | grep ^21'
}

save_answers() {
  mkdir /mnt/answers
  until_true sh -c 'curl -fsS localhost:15000 | grep -x "instance 2"'
  until_true sh -c 'fleetctl status | grep standby'
  until_true curl -fsS -H Host:pr-1.test localhost/status
  fleetctl apps -o json >/mnt/answers/apps
  fleetctl history --app pr-1 -o json >/mnt/answers/history
  fleetctl data list -o json >/mnt/answers/copies
  fleetctl status -o json >/mnt/answers/status
  curl -fsS --unix-socket /run/fleet.sock http://localhost/fleet/v1/state >/mnt/answers/states
  grep x-primary-claim /mnt/answers/states
  # A claim expires with its unit's state, so only this copy of the keys outlasts the recording.
  curl -fsS --unix-socket /run/etcd-root/etcd.sock 'http://localhost/v2/keys/_coreos.com/fleet/states?recursive=true' >/mnt/answers/keys
  grep x-primary-claim /mnt/answers/keys
}

# Docker keeps the labels of all volumes in one database beside them.
save_files() {
  coreutil setup backup /mnt/backups
  systemctl stop confd fleet etcd docker.socket docker
  mkdir /mnt/{root,volumes}
  cp -RH --parents /etc/machine-id /etc/systemd/system/{etcd,fleet}.service.d /srv/primary /var/lib/{coreutil,etcd,fleet,pr-1} /mnt/root
  cp -R /var/lib/docker/volumes/{metadata.db,pr-1-*} /mnt/volumes
}

cd /root
systemctl start docker
./coreutil setup --address 127.0.0.1 --ingress
deploy_database
deploy_preview
postpone_deadline
save_answers
save_files
