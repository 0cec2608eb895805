#!/usr/bin/env bash
# Sets up a machine with a strict unit that has uploads, and saves the files by which it notices and repairs damage in /mnt.
# record-host.sh runs this script on a host with systemd.
set -euo pipefail
# shellcheck source=scripts/record-common.sh
. "$(dirname "$0")/record-common.sh"
need_recording_host
export PATH=/opt/bin:$PATH

# The manifest gets each kind of entry: a directory, a file and a link.
deploy_unit() {
  mkdir -p site/pages
  echo 'from the upload' >'site/pages/first page'
  ln -s 'pages/first page' site/index
  cat >notes.service <<'UNIT'
[Service]
StateDirectory=notes
WorkingDirectory=${FETCH_DIRECTORY}
ExecStartPre=/bin/touch /var/lib/notes/started
ExecStart=/bin/sleep infinity
[X-Fleet]
Sticky=strict
Fetch=./site
UNIT
  fleetctl deploy --wait 0s notes.service
  echo 'in the directory' >/var/lib/notes/note
  until_true grep -r /var/lib/notes /var/lib/fleet/data/guards/notes.service
}

# A loaded file outlasts an upgrade, so its guard then calls the next release.
save_files() {
  cp /run/fleet/units/notes.service /mnt
  systemctl stop confd fleet etcd
  mkdir /mnt/root
  cp -RH --parents /etc/machine-id /etc/systemd/system/{etcd,fleet}.service.d /var/lib/{coreutil,etcd,fleet,notes} /var/cache/fleet \
    /mnt/root
  ls /mnt/root/var/lib/coreutil/cluster/spare /mnt/root/var/cache/fleet/tree-*/manifest
}

cd /root
./coreutil setup --address 127.0.0.1
deploy_unit
save_files
