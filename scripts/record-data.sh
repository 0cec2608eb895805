#!/usr/bin/env bash
# Lets a release write a small installation, and saves it as a fixture together with the answers that the release gave about it.
# usage: record-data.sh BINARY ARCHIVE
set -euo pipefail

if [ "${1:-}" != --inside ]; then
  if [ $# != 2 ] || [ "$(id -u)" != 0 ]; then
    echo "usage, as root: $0 BINARY ARCHIVE" >&2
    exit 2
  fi
  # The namespaces keep the names, addresses and paths of this machine out of the fixture, and end every process with the script.
  exec unshare --mount --net --uts --pid --fork --mount-proc "$0" --inside "$(realpath "$1")" "$(realpath "$2")"
fi

binary=$2 archive=$3
client=http://127.0.0.1:2379 peer=http://127.0.0.1:2380
scripts=$(realpath "$(dirname "$0")")
# shellcheck source=scripts/record-common.sh
. "$scripts/record-common.sh"

prepare() {
  hostname fixture
  ip link set lo up
  mount -t tmpfs tmpfs /run
  mount -t tmpfs tmpfs /srv
  echo $machine >/run/machine-id
  mount --bind /run/machine-id /etc/machine-id
  # With the real ID, the fixture would belong to the present boot of the machine that recorded it.
  echo 01234567-89ab-cdef-0123-456789abcdef >/run/boot-id
  mount --bind /run/boot-id /proc/sys/kernel/random/boot_id
  mkdir /run/bin
  cp "$binary" /run/bin/coreutil
  /run/bin/coreutil --install /run/bin >/dev/null
  export PATH=/run/bin:/usr/sbin:/usr/bin:/bin FLEETCTL_ENDPOINT=unix:///run/fleet.sock
  cd /srv
}

request() { curl -fsS -u root:secret "$@"; }
key() { request -o /dev/null -X "$1" "$client/v2/keys$2" "${@:3}"; }
auth() { request -o /dev/null -X PUT -H 'Content-Type: application/json' "$client/v2/auth/$1" -d "$2"; }

# The same writes go before and behind the snapshot, so that both the snapshot and the log have each kind of node.
write_keys() {
  key PUT "$1/plain" -d value=one
  key PUT "$1/plain?prevValue=one" --data-urlencode 'value=zwei äß €'
  key PUT "$1/bytes" -d value=%FF%00%0A
  key PUT "$1/_hidden/key" -d value=hidden
  key PUT "$1/lasting" -d value=ttl -d ttl=$century
  key PUT "$1/lasting?prevExist=true" -d refresh=true -d ttl=$((century + 60))
  key PUT "$1/brief" -d value=ttl -d ttl=20
  key PUT "$1/lease" -d dir=true -d ttl=$century
  key PUT "$1/empty" -d dir=true
  key POST "$1/queue" -d value=first
  key POST "$1/queue" -d value=second
  key PUT "$1/gone/key" -d value=deleted
  key DELETE "$1/gone?recursive=true"
}

write_users() {
  auth users/root '{"user":"root","password":"secret"}'
  auth roles/app '{"role":"app","permissions":{"kv":{"read":["/old/*"],"write":["/old/plain"]}}}'
  auth users/app '{"user":"app","password":"app secret","roles":["app"]}'
}

write_fleet() {
  fleetd --etcd-servers=$client --machine-id=$machine --public-ip=127.0.0.1 --metadata=role=web --state-dir=/srv/fleet --agent-ttl=10s \
    --unit-manager=embedded --leave-running=true --listen=$FLEETCTL_ENDPOINT 2>/run/fleetd.log &
  local fleetd=$!
  until_true sh -c 'fleetctl list-machines | grep 127.0.0.1'
  unit web@.service '[Service]' 'ExecStart=/bin/sh -c "echo first version; exec sleep 1000"' '[X-Fleet]' 'MachineMetadata=role=web'
  unit everywhere.service '[Service]' 'ExecStart=/bin/sleep 1000' '[X-Fleet]' 'Global=true'
  unit loaded.service '[Service]' 'ExecStart=/bin/sleep 1000'
  (cd /run && fleetctl submit web@.service && fleetctl start web@1 web@2 everywhere.service && fleetctl load loaded.service) >/dev/null
  until_true sh -c 'fleetctl journal web@1 | grep "first version"'
  sed -i 's/first/second/' /run/web@.service
  fleetctl deploy /run/web@.service >/dev/null
  fleet_answer cat web@1.service
  fleet_answer history -o json
  fleet_answer list-unit-files --full
  fleet_answer list-units --full
  kill $fleetd
  wait $fleetd
}

fleet_answer() { fleetctl "$@" | jq -Rsc --arg arguments "$*" '{$arguments, output: .}' >>answers/fleetctl.jsonl; }
etcd_answer() { request "$1$2" | jq -c --arg port "${1##*:}" --arg path "$2" '{$port, $path, body: .}' >>answers/etcd.jsonl; }

record_answers() {
  local path index
  for path in / /old/_hidden /new/_hidden /_coreos.com; do
    etcd_answer $client "/v2/keys$path?recursive=true&sorted=true"
  done
  for path in /v2/keys/_etcd/config /v2/members /v2/auth/enable /v2/auth/users/{root,app} /v2/auth/roles/{guest,app}; do
    etcd_answer $client "$path"
  done
  etcd_answer $peer /v2/admin/config
  index=$(request $client/v2/keys/new/queue | jq '[.node.nodes[].modifiedIndex] | max')
  for index in $(seq 1 "$index"); do
    etcd_answer $client "/v2/keys/?wait=true&recursive=true&waitIndex=$index"
  done
}

# Zeros replace the end of the last batch, as after a power failure during its write.
tear_last_batch() {
  local segment offset
  segment=$(find etcd/member/wal -name '*.wal' | sort | tail -n 1)
  offset=$(grep -abo -m 1 /torn "$segment" | cut -d: -f1)
  dd if=/dev/zero of="$segment" bs=512 seek=$((offset / 512 + 2)) count=64 conv=notrunc status=none
}

# start_etcd SNAPSHOT_COUNT
start_etcd() {
  etcd --name fixture --data-dir etcd --snapshot-count "$1" 2>/run/etcd.log &
  etcd_pid=$!
  until_true request $client/health
}

restart_etcd() {
  kill $etcd_pid
  wait $etcd_pid
  start_etcd "$1"
}

record_etcd() {
  start_etcd 100000
  write_keys /old
  write_users
  request -o /dev/null -X PUT $peer/v2/admin/config -d '{"activeSize":5,"removeDelay":600}'
  write_fleet
  # A start with a small count writes snapshots. The next start leaves all later entries in the log.
  restart_etcd 1
  until_true ls etcd/member/snap/*.snap
  restart_etcd 100000
  write_keys /new
  auth enable ''
  record_answers
  etcdctl -u root:secret dump >dump.jsonl
  etcdctl backup --data-dir etcd --backup-dir backups/copied >/dev/null
  etcdctl -u root:secret backup --from $client backups/sent >/dev/null
  key PUT /torn -d "value=$(printf '%04000d' 0)"
  kill -KILL $etcd_pid
  wait $etcd_pid 2>/dev/null || true
  tear_last_batch
}

# The state of a unitd that still runs, with a unit in each lasting state.
record_unitd() {
  mkdir unit-files
  printf '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/echo ran once\n' >unit-files/once.service
  printf '[Service]\nType=oneshot\nExecStart=/bin/sh -c "exit 7"\n' >unit-files/failed.service
  printf '[Service]\nExecStart=/bin/sleep 1000\n' | tee unit-files/{nightly,port}.service >/dev/null
  printf '[Timer]\nOnCalendar=2199-01-01\n' >unit-files/nightly.timer
  printf '[Socket]\nListenStream=127.0.0.1:7000\n' >unit-files/port.socket
  coreutil unitd --state-dir /run/unitd --unit-path /srv/unit-files 2>/run/unitd.log &
  export UNITD_STATE_DIR=/run/unitd
  until_true coreutil unitctl start once.service nightly.timer port.socket
  coreutil unitctl start failed.service 2>/dev/null || true
  until_true sh -c 'coreutil unitctl journal once.service | grep "ran once"'
  cp -a /run/unitd unitd
  echo "$(cat /proc/sys/kernel/random/boot_id):$(cut -d' ' -f22 /proc/1/stat)" >answers/boot
}

record_node() {
  coreutil node --data-dir /srv/node --address 127.0.0.1 2>/run/node.log &
  local node=$!
  until_true fleetctl --endpoint unix:///srv/node/fleet.sock start /run/loaded.service
  etcdctl set /node kept >/dev/null
  coreutil node invite --data-dir /srv/node >/dev/null 2>&1
  kill $node
  wait $node
}

prepare
mkdir answers
record_etcd
record_unitd
record_node
"$scripts/record-v3.sh"
"$scripts/record-host.sh" setup
"$scripts/record-host.sh" application
"$scripts/record-host.sh" repository
"$scripts/record-host.sh" preview
"$scripts/record-host.sh" repair
"$scripts/record-host.sh" postgres
# docker-attach is a program, which fleetd writes again.
find . \( -type s -o -type p -o -name unitd.log -o -name docker-attach \) -delete
tar --sort=name --numeric-owner -czf "$archive" -- *
