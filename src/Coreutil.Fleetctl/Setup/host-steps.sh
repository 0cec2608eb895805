#!/bin/sh
# The steps of `fleetctl setup` on one host. Root's shell reads this text and one call from its standard input, so no token is in a command.
set -eu
PATH=$PATH:/usr/sbin:/sbin:/opt/bin
cluster=/var/lib/coreutil/cluster
cache=/var/cache/coreutil-setup
lock=/run/fleetctl-setup.lock

wait_for_turn() {
  exec 9>>"$lock"
  flock -n 9 || { echo "waiting for a step of an earlier 'fleetctl setup'" >&2; flock 9; }
}

# survey PROGRAM …: prints lines of NAME=VALUE. It asks coreutil only what each release answers.
survey() {
  [ ! -e "$lock" ] || wait_for_turn
  exec 2>/dev/null
  echo "processor=$(uname -m)"
  echo "id=$(cat /etc/machine-id)"
  echo "version=$(coreutil --version | cut -d' ' -f2)"
  echo "stage=$(cat "$cluster/stage")"
  for program; do if command -v "$program" >/dev/null; then echo "has=$program"; fi; done
  for address in $(hostname -I || ip -o address | awk '{ print $4 }'); do echo "address=${address%/*}"; done
  [ ! -d /run/systemd/system ] || echo has=systemd
  [ ! -d /var/lib/etcd/member ] || echo has=etcd-data
  [ ! -f "$cluster/authority.pem" ] || echo has=ca-key
  [ ! -f "$cluster/trusted.pem" ] || echo "cluster=$(sed /END/q "$cluster/trusted.pem" | tr -d '\n' | sha256sum)"
  if dpkg -S /usr/bin/coreutil >/dev/null; then echo has=package; fi
  if sha256sum --status -c "$cache/program"; then echo "archive=$(cat "$cache/installed")"; fi
  coreutil setup list | sed '1d; s/^/machine=/'
}

# lasting COMMAND …: runs a step to its end, also if the connection breaks, because tee goes on reading its output.
lasting() {
  wait_for_turn
  trap : HUP
  set +e
  code=$({ { (set -e; "$@") 2>&1 3>&-; echo $? >&3; } | tee -p -a /var/log/fleetctl-setup.log >&2; } 3>&1)
  exit "$code"
}

# install_archive INSTALLER SUM
install_archive() {
  set -- "$1" install.sh "$cache/archive" --sha256 "$2"
  if grep -sL '/etcd.service$' /usr/lib/coreutil/installed /opt/lib/coreutil/installed | grep -q .; then set -- "$@" --without-etcd; fi
  sh -c "$@" >/dev/null
  echo "$5" >"$cache/installed"
  sha256sum "$(command -v coreutil)" >"$cache/program"
  rm "$cache/archive"
}

# The code 3 means that only the copy for restic has failed.
back_up() { coreutil setup backup || [ $? = 3 ]; }

# set_up_member GROUP OPTION …: also lets a user who has come through sudo use fleetctl. GROUP may be empty.
set_up_member() {
  group=$1
  shift
  [ -z "$group" ] || getent group "$group" >/dev/null || groupadd "$group"
  if [ "${SUDO_USER:-root}" != root ]; then
    if [ -z "$group" ]; then
      group=$(grep -shE '^(FLEET_SOCKET_GROUP|socket_group) *=' /etc/fleet/fleet.conf /etc/default/fleet | sed -n '$s/.*=\|[" ]//gp')
      getent group "${group:=fleet}" >/dev/null || groupadd "$group"
      set -- "$@" --group "$group"
    fi
    usermod -a -G "$group" "$SUDO_USER"
    echo "$SUDO_USER is in the group $group, which may use fleetctl"
  fi
  coreutil setup "$@"
}

# An invitation runs as a unit, so that a later run can end it and have its port.
end_invitation() { systemctl stop coreutil-invitation 2>/dev/null || true; }

# invite OPTION …: prints the line for the new machine.
invite() {
  end_invitation
  output=$(mktemp -p /run)
  trap 'rm "$output"' EXIT
  systemd-run -q --collect --unit coreutil-invitation -p "StandardOutput=append:$output" "$(command -v coreutil)" setup invite "$@"
  until grep '^NODE_TOKEN=' "$output"; do
    systemctl -q is-active coreutil-invitation || { cat "$output" >&2; exit 1; }
    sleep 0.2
  done
}
