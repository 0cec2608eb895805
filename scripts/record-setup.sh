#!/usr/bin/env bash
# Sets up a cluster with a worker, secrets and jobs, and saves its files, a backup and the answers about it in /mnt.
# record-host.sh runs this script on a host with systemd. All addresses are loopback, so a test of the record calls no other machine.
set -euo pipefail
# shellcheck source=scripts/record-common.sh
. "$(dirname "$0")/record-common.sh"
need_recording_host
export PATH=/opt/bin:$PATH
worker=11111111111111111111111111111111 removed=22222222222222222222222222222222

# The removal replaces the key, so the first secret is sealed anew, and the second one has only ever had the new key.
write_secrets() {
  printf 'before the change' | fleetctl secret set before
  coreutil setup remove --yes $removed
  etcdctl get /_coreos.com/fleet/x-keys/current
  printf 'after the change' | fleetctl secret set after
}

runs() { curl -fsS --unix-socket /run/fleet.sock "http://localhost/fleet/v1/x-runs${1:+?unitName=$1}"; }
has_result() { runs "$1" | grep "$2"; }

write_runs() {
  unit succeeded.service '[Service]' Type=oneshot ExecStart=/bin/true '[X-Fleet]' Once=true Credential=before "MachineID=$worker"
  unit failed.service '[Service]' Type=oneshot 'ExecStart=/bin/sh -c "exit 7"' '[X-Fleet]' Once=true "MachineID=$machine"
  unit rare.service '[Service]' Type=oneshot ExecStart=/bin/true '[X-Fleet]' "MachineID=$machine"
  fleetctl load /run/rare.service
  unit rare.timer '[Timer]' "OnCalendar=$(date -u -d '20 seconds' '+%F %T') UTC" 'OnCalendar=2199-01-01 UTC' AccuracySec=1s
  fleetctl start --no-block /run/{rare.timer,succeeded.service,failed.service}
  until_true has_result succeeded.service Succeeded
  until_true has_result failed.service Failed
  until_true has_result rare.timer Succeeded
}

save() {
  mkdir /mnt/{answers,member,member/etcd}
  coreutil setup list >/mnt/answers/list
  fleetctl secret list -o json >/mnt/answers/secrets
  runs '' >/mnt/answers/runs
  coreutil setup backup /mnt/backups
  systemctl stop "node-$worker"
  systemctl stop confd fleet etcd
  # The member's files get the layout of a node, so that tests can open them without systemd.
  cp -R /var/lib/fleet/. /var/lib/coreutil/cluster /etc/machine-id /mnt/member
  cp -R /var/lib/etcd/member /mnt/member/etcd
  cp -a "/srv/$worker" /mnt/worker
}

/root/coreutil setup --address 127.0.0.1 --enable-v3
etcdctl set /setup kept
join_worker $worker 2383
join_worker $removed 2387
write_secrets
write_runs
save
