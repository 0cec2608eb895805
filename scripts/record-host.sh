#!/usr/bin/env bash
# record-host.sh NAME: boots a test host with systemd and without a network, and lets record-NAME.sh fill ./NAME there.
# record-data.sh runs this script in its namespaces.
set -euo pipefail
name=$1
scripts=$(dirname "$0")
# shellcheck source=scripts/record-common.sh
. "$scripts/record-common.sh"

cache=${XDG_CACHE_HOME:-$HOME/.cache}/coreutil
# The layer of the shop has openssl and Node.js, that of the network has ufw, and that of the failover has Patroni and pgBackRest.
debian=$cache/bookworm-systemd programs=$cache/bookworm-shop network=$cache/bookworm-net
if [ "$name" = postgres ]; then
  programs=$cache/bookworm-failover
fi
pebble=$cache/pebble/usr/bin/pebble restic=$cache/restic-0.14/usr/bin/restic rclone=$cache/rclone/bin/rclone
for needed in /usr/bin/systemd-nspawn "$programs" "$network" "$pebble" "$restic" "$rclone"; do
  if [ ! -e "$needed" ]; then
    echo "record-host.sh: $needed is missing: use ./build.sh record, which provides it" >&2
    exit 1
  fi
done

host=/run/recording
mkdir "$name"
mkdir -p $host/{upper,work,root,docker}
mount -t overlay overlay -o "lowerdir=$programs:$network:$debian,upperdir=$host/upper,workdir=$host/work" $host/root
echo "$machine" >$host/root/etc/machine-id
echo fixture >$host/root/etc/hostname
cp "$(command -v coreutil)" "$pebble" "$rclone" "$scripts"/record-{common,"$name"}.sh $host/root/root
cp -R "$scripts/../examples/postgres" $host/root/root
cp "$restic" $host/root/usr/bin
cat >$host/root/etc/systemd/system/record.service <<UNIT
[Unit]
Wants=dbus.service
SuccessAction=exit-force
FailureAction=exit-force
[Service]
ExecStart=/root/record-$name.sh
StandardOutput=file:/root/log
UNIT

# The host begins in its own control group, because two containers in the same one would interfere.
groups=()
for hierarchy in /sys/fs/cgroup{/unified,/systemd,}; do
  if [ -f "$hierarchy/cgroup.procs" ]; then
    groups+=("$hierarchy/coreutil-record")
  fi
done
trap 'for group in "${groups[@]}"; do find "$group" -depth -type d -delete; done' EXIT

boot() (
  for group in "${groups[@]}"; do
    mkdir -p "$group"
    echo 0 >"$group/cgroup.procs"
  done
  # Docker needs cgroup v2, the settings of its own network, and a directory that is not on an overlay.
  export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 SYSTEMD_NSPAWN_API_VFS_WRITABLE=network
  exec systemd-nspawn --quiet --directory $host/root --machine fixture --keep-unit --register=no --private-network --console=pipe \
    --system-call-filter='@keyring bpf' --bind $host/docker:/var/lib/docker --bind "$PWD/$name:/mnt" --boot systemd.unit=record.service
)

if ! boot </dev/null >$host/console 2>&1; then
  echo "record-host.sh: the recording on the host has failed:" >&2
  tail -n 30 $host/console $host/root/root/log >&2
  exit 1
fi
umount $host/root
rm -r $host
