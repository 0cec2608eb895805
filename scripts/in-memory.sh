#!/usr/bin/env bash
# in-memory.sh COMMAND …: runs the command with its temporary files in memory, if the machine has enough. It needs root.
# All test hosts share one disk, so an image that one of them unpacks would otherwise stall the databases of the others for seconds.
set -euo pipefail
needed_kilobytes=$((12 << 20))

available=$(awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo)
if [ "$(id -u)" != 0 ] || [ "$available" -lt "$needed_kilobytes" ]; then
  exec "$@"
fi

# The name is short, because the path of a socket has at most 107 bytes.
TMPDIR=$(mktemp -d /tmp/XXX)
export TMPDIR
trap 'rmdir "$TMPDIR"' EXIT
# shellcheck disable=SC2016 # The inner shell expands them.
unshare --mount --propagation private sh -c 'mount -t tmpfs -o size=75% tmpfs "$TMPDIR" && exec "$@"' sh "$@"
