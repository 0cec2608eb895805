#!/usr/bin/env bash
# mount-peers.sh DIRECTORY COMMAND …: lays the unpacked packages of DIRECTORY over /usr and /etc, and runs the command.
# with_peers gives it a mount namespace of its own. All changes of these directories stay in memory, and end with the namespace.
set -euo pipefail
peers=$1
changes=$peers/changes
shift

# overlay TARGET LAYER …: mounts the layers that exist. The first one wins.
overlay() {
  local target=$1 layer layers=''
  for layer in "${@:2}"; do
    [ ! -d "$layer" ] || layers+=:$layer
  done
  install -d -m 755 "$changes/upper$target" "$changes/work$target"
  mount -t overlay overlay -o "lowerdir=${layers#:},upperdir=$changes/upper$target,workdir=$changes/work$target" "$target"
}

mkdir -p "$changes"
mount -t tmpfs tmpfs "$changes"

# Debian 12 links /bin, /sbin and /lib to /usr, but its packages still have files in both places.
for part in bin sbin lib libexec share; do
  overlay "/usr/$part" "$peers/usr/$part" "$peers/$part" "/usr/$part"
done

# In a container these files are mounts, which an overlay does not show.
install -d -m 755 "$changes/upper/etc"
for file in /etc/hosts /etc/resolv.conf; do
  [ ! -f "$file" ] || install -m 644 "$file" "$changes/upper/etc"
done
overlay /etc /etc "$peers/etc"

# The scripts of the packages would have added these users.
for user in sshd postgres; do
  getent passwd "$user" >/dev/null || useradd --system --user-group --no-create-home --no-log-init "$user"
done

exec "$@"
