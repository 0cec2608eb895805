#!/usr/bin/env bash
# Boots a test host with systemd and without a network, and lets record-setup.sh fill ./setup there.
# record-data.sh runs this script in its namespaces.
set -euo pipefail
scripts=$(dirname "$0")
# shellcheck source=scripts/record-common.sh
. "$scripts/record-common.sh"

debian=${XDG_CACHE_HOME:-$HOME/.cache}/coreutil/bookworm-systemd
if [ ! -d "$debian" ] || ! command -v systemd-nspawn >/dev/null; then
  echo "record-host.sh: this needs systemd-nspawn and $debian: use ./build.sh record, which provides them" >&2
  exit 1
fi

host=/run/recording
mkdir -p setup $host/{upper,work,root}
mount -t overlay overlay -o "lowerdir=$debian,upperdir=$host/upper,workdir=$host/work" $host/root
echo "$machine" >$host/root/etc/machine-id
echo fixture >$host/root/etc/hostname
cp "$(command -v coreutil)" "$scripts"/record-{common,setup}.sh $host/root/root
cat >$host/root/etc/systemd/system/record.service <<'UNIT'
[Unit]
Wants=dbus.service
SuccessAction=exit-force
FailureAction=exit-force
[Service]
ExecStart=/root/record-setup.sh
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
  exec systemd-nspawn --quiet --directory $host/root --machine fixture --keep-unit --register=no --private-network --console=pipe \
    --bind "$PWD/setup:/mnt" --boot systemd.unit=record.service
)

if ! boot </dev/null >$host/console 2>&1; then
  echo "record-host.sh: the recording on the host has failed:" >&2
  tail -n 30 $host/console $host/root/root/log >&2
  exit 1
fi
