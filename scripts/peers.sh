# shellcheck shell=bash
# Provides the peers, which are the programs of others that the tests and the example use. They are only unpacked in the cache, because
# an installation would start their services. If one cannot be provided, its tests are skipped and name the reason.
# build.sh reads this file after debian.sh, conda.sh and native.sh, and provides say and missing.

# The peers of the system tests, as PACKAGE=PROBE. They look for their files in /usr and /etc, so with_peers mounts them there.
system_peers=(
  systemd=/lib/systemd/systemd dbus=dbus-daemon systemd-container=systemd-nspawn debootstrap=debootstrap iproute2=ip procps=/bin/kill
  nginx-light=/usr/sbin/nginx redis-server=/usr/bin/redis-server haproxy=haproxy socat=socat dnsmasq-base=dnsmasq
  docker.io=dockerd busybox-static=busybox openssh-client=ssh openssh-server=sshd vagrant=vagrant ignition=ignition-validate
  chromium=chromium npm=/usr/bin/npm curl=/usr/bin/curl openssl=openssl strace=strace jq=jq zsh=zsh fish=fish tmux=tmux git=git zip=zip
  'postgresql=/usr/lib/postgresql/*/bin/postgres' patroni=patroni xz-utils=xz zstd=zstd bzip2=bzip2 nghttp2-client=h2load
  python3-etcd=/usr/lib/python3/dist-packages/etcd python3-etcd3=/usr/lib/python3/dist-packages/etcd3
  mkdocs=/usr/bin/mkdocs mkdocs-material=/usr/share/doc/mkdocs-material mandoc=mandoc
  'python3-seccomp=/usr/lib/python3/dist-packages/seccomp.*.so'
)

# What the failover guide installs on each member, and the peers of its tests.
failover_packages=(postgresql patroni python3-etcd pgbackrest libnss-systemd keepalived nftables haproxy)

# The programs of this machine come first.
PATH=$PATH:/usr/sbin:${cache:?}/example/commands:$cache/redis/commands:$cache/shellcheck/commands:$cache/restic-0.14/usr/bin
PATH=$PATH:$cache/mkfs/commands:$cache/python-linters/commands

# provide_commands NAME PACKAGE=COMMAND …: writes a script to $cache/NAME/commands for each command that this machine lacks.
provide_commands() {
  local name=$1 directory=$cache/$1 packages entry program
  shift
  mapfile -t packages < <(PATH=${PATH//":$directory/commands"/} missing "$@")
  [ ${#packages[@]} -gt 0 ] || return 0
  unpack_for_host "$name" "${packages[@]}" || return 1
  mkdir -p "$directory/commands"
  for entry in "$@"; do
    for program in "$directory"{,/usr}/{bin,sbin}/"${entry#*=}"; do
      [ ! -x "$program" ] || write_command "$directory" "$program"
    done
  done
}

# write_command DIRECTORY PROGRAM: writes a script that starts an unpacked program with its libraries.
write_command() {
  local script=$1/commands/${2##*/} libraries
  [ ! -x "$script" ] || return 0
  libraries=lib/$(uname -m)-linux-gnu
  printf '#!/bin/bash\nLD_LIBRARY_PATH=%q PYTHONPATH=%q exec %q "$@"\n' \
    "$1/usr/$libraries:$1/$libraries" "$1/usr/lib/python3/dist-packages" "$2" >"$script"
  chmod +x "$script"
}

provide_example_peers() { provide_commands example nginx-light=nginx curl=curl procps=pgrep; }

provide_linters() {
  provide_commands shellcheck shellcheck=shellcheck || true
  # Their scripts name this interpreter.
  [ ! -x /usr/bin/python3 ] || provide_commands python-linters flake8=flake8 mypy=mypy || true
}

provide_etcd() {
  unpack_packages etcd-3.4 bookworm "${host_architecture:?}" etcd-server etcd-client || true
  unpack_packages etcd-3.5 trixie "$host_architecture" etcd-server etcd-client || true
}

provide_restic() {
  unpack_packages restic-0.14 bookworm "$host_architecture" restic || true
  unpack_packages restic-0.18 trixie "$host_architecture" restic || true
}

# The peers of the verb test. They run from the cache, also without root.
provide_quick_peers() {
  provide_linters
  provide_example_peers || true
  provide_commands redis redis-server=redis-server || true
  provide_etcd
  from_conda vault vault || true
  from_conda moto moto || true
}

provide_system_peers() {
  provide_quick_peers
  provide_mounted_peers
  from_conda proxies traefik coredns || true
  from_conda caddy caddy || true
  from_conda rclone rclone || true
  from_conda compose docker-compose || true
  provide_commands mkfs e2fsprogs={mkfs.ext4,e2fsck} xfsprogs=mkfs.xfs btrfs-progs=mkfs.btrfs || true
  provide_restic
  unpack_packages prometheus bookworm "$host_architecture" prometheus || true
  unpack_packages pebble bookworm "$host_architecture" pebble || true
  unpack_packages vip-manager bookworm "$host_architecture" vip-manager || true
  unpack_packages openrc bookworm "$host_architecture" openrc librc1 libeinfo1 || true
  unpack_packages headers bookworm "$host_architecture" {libc6-dev,linux-libc-dev}-{amd64,arm64}-cross || true
  unpack_packages podman-4 bookworm "$host_architecture" podman podman-docker conmon golang-github-containers-common \
    containernetworking-plugins libgpgme11 libassuan0 libsubid4 libglib2.0-0 || true
  unpack_packages podman-5 trixie "$host_architecture" podman || true
  unpack_packages docker-26 trixie "$host_architecture" docker.io docker-cli containerd || true
  unpack_packages miniflux trixie "$host_architecture" miniflux || true
  provide_host_roots
}

provide_systemd_root() {
  make_root bookworm-systemd bookworm \
    systemd,systemd-sysv,dbus,iproute2,procps,openssh-server,sudo,curl,docker.io,docker-registry,nginx-light,nftables
}

# The root directories of the test hosts: Debian 12 with systemd, and Debian 13 for the few tests that need a newer one.
provide_host_roots() {
  provide_systemd_root || true
  make_layer bookworm-shop bookworm-systemd bookworm nodejs node-pg postgresql || true
  make_layer bookworm-frameworks bookworm-systemd bookworm nodejs node-{express,pg} gunicorn python3-{django,psycopg2,whitenoise} uvicorn \
    python3-starlette libjs-jquery php-cli libapache2-mod-php openssl || true
  make_layer bookworm-net bookworm-systemd bookworm ufw needrestart wireguard-tools wireguard-go || true
  make_layer bookworm-databases bookworm-systemd bookworm postgresql mariadb-server sqlite3 || true
  make_layer bookworm-failover bookworm-systemd bookworm "${failover_packages[@]}" || true
  make_root trixie-systemd trixie systemd,systemd-sysv,dbus,iproute2,nftables || true
}

# Debian 13 as after an upgrade from 12, which leaves the old PostgreSQL installed. Only long tests use it.
provide_upgraded_root() {
  make_layer trixie-failover trixie-systemd trixie "${failover_packages[@]}" procps curl openssl openssh-server sudo || true
  unpack_packages postgresql-15 bookworm "$host_architecture" postgresql-15 postgresql-client-15 libicu72 libldap-2.5-0 || return 0
  # The tests recognise a layer by this directory.
  mkdir -p "$cache/postgresql-15/etc"
}

# The members of the page on moving in. Only long tests use them.
provide_store_root() {
  make_layer bookworm-store bookworm-systemd bookworm "${failover_packages[@]}" redis-server python3-redis || true
  unpack_packages python-redis bookworm "$host_architecture" python3-redis python3-async-timeout python3-packaging python3-deprecated \
    python3-wrapt || true
  from_conda valkey valkey-server || true
}

# The newest programs that Debian has. Only a long test uses them, because they change each day.
provide_unstable_root() {
  make_root sid-systemd sid systemd,systemd-sysv,dbus,iproute2 || return 0
  make_layer sid-rented sid-systemd sid procps curl openssl openssh-{client,server} sudo-rs ufw nftables needrestart rust-coreutils \
    docker.io docker-cli docker-buildx docker-registry restic nodejs || true
}

provide_mounted_peers() {
  local packages
  mapfile -t packages < <(missing "${system_peers[@]}")
  if [ "$(id -u)" = 0 ] && [ ${#packages[@]} -gt 0 ] && unpack_for_host peers "${packages[@]}"; then
    return 0
  fi
  # The files of an earlier run must not hide newer ones of this machine.
  rm -f "$cache/peers.packages"
}

# with_peers COMMAND …: runs a command in a mount namespace in which the peers seem to be installed.
with_peers() {
  if [ -f "$cache/peers.packages" ]; then
    unshare --mount --propagation private scripts/mount-peers.sh "$cache/peers" "$@"
  else
    "$@"
  fi
}
