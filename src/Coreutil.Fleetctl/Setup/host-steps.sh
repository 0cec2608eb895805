#!/bin/sh
# The steps of `fleetctl setup` on one host. Root's shell reads this text and then each call from its standard input, so one login serves
# them all, and no token is in a command.
path_of_sudo=$PATH
PATH=$PATH:/usr/sbin:/sbin:/opt/bin
cluster=/var/lib/coreutil/cluster
cache=/var/cache/coreutil-setup
lock=/run/fleetctl-setup.lock

# step COMMAND …: runs a command, and marks its end on both streams.
step() {
  (set -eu; "$@") </dev/null
  printf '\nfleetctl-step-ended %s\n' $?
  printf '\nfleetctl-step-ended\n' >&2
}

# receive SIZE: reads the archive from standard input. After a failure the shell ends, because it would run the rest as commands.
receive() {
  (umask 077 && mkdir -p "$cache") || exit
  step true
  head -c "$1" >"$cache/archive" || exit
  step true
}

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
  case :$path_of_sudo: in *:/usr/sbin:*) ;; *) echo has=short-path ;; esac
  [ ! -d /run/systemd/system ] || echo has=systemd
  if dpkg-query -s coreutil | grep -q '^Status: .* installed$'; then echo has=package; fi
  [ ! -d /var/lib/etcd/member ] || echo has=etcd-data
  [ ! -f "$cluster/authority.pem" ] || echo has=ca-key
  [ ! -d "$cluster/etcd" ] || echo has=external-etcd
  [ ! -f "$cluster/trusted.pem" ] || echo "cluster=$(sed /END/q "$cluster/trusted.pem" | tr -d '\n' | sha256sum)"
  if sha256sum --status -c "$cache/program"; then echo "archive=$(cat "$cache/installed")"; fi
  coreutil setup list | sed '1d; s/^/machine=/'
  coreutil setup list --versions | awk 'NR > 1 && $NF != "-" { print "running=" $2, $NF }'
  grep -h '^FLEET_INGRESS' /etc/default/fleet | tr -d "\"'"
  grep -hs '^Environment=PORT=' /run/fleet/units/* | sed 's/.*=/unit-port=/'
  survey_network
}

survey_network() {
  echo "own=$(cat "$cluster/address")"
  for address in $(hostname -I || ip -o address | awk '{ print $4 }'); do echo "address=${address%/*}"; done
  ip -o route | sed 's/^/route=/'
  ss -Hltnp | sed 's/^/listener=/'
  grep -o '"allowed":"[^"]*' /var/lib/fleet/private-ports.json | sed 's/.*"/allowed=/'
  grep -hE '^(ENABLED=|DEFAULT_(IN|OUT)PUT_POLICY=|### tuple)' /etc/ufw/ufw.conf /etc/default/ufw /etc/ufw/user*.rules |
    sed 's/^/ufw=/'
  if firewall-cmd --quiet --state; then
    echo has=firewalld
    for opened in $(firewall-cmd --list-ports) $(firewall-cmd --list-services); do echo "firewalld=$opened"; done
  fi
}

# find_files PATH …
find_files() { for file; do [ ! -r "$file" ] || echo "file=$file"; done; }

find_secrets() {
  names=$(fleetctl secret list --no-legend --fields=secret 2>/dev/null) || return 0
  echo has=secrets
  for name in $names; do echo "secret=$name"; done
}

# find_sources ADDRESS …: prints from which of its addresses this host calls each one. The kernel tells that without a packet.
find_sources() {
  for address; do ip -o route get "$address" 2>/dev/null | sed -n "s/.* src \([^ ]*\).*/source=$address \1/p"; done
}

# find_blocked 'ADDRESS PORT' …: prints those that a firewall keeps this host from. A refusal comes from the other host itself.
find_blocked() {
  command -v bash >/dev/null && command -v timeout >/dev/null || return 0
  for target; do
    {
      # shellcheck disable=SC2016,SC2086 # bash gets the address and the port as its arguments.
      said=$(LC_ALL=C timeout 4 bash -c ': <>"/dev/tcp/$0/$1"' $target 2>&1) || case $said in
        *'Connection refused'*) ;;
        *) echo "blocked=$target" ;;
      esac
    } &
  done
  wait
}

# find_unreachable: prints the instances that this machine needs, and cannot reach.
find_unreachable() { coreutil setup check 2>&1 | sed -n 's/.*cannot reach the instances at /unreachable=/p'; }

# find_obstacles VERSION: prints what keeps this host from going back to that release.
find_obstacles() {
  said=$(coreutil setup downgrade --dry-run "$1" 2>&1) || printf '%s\n' "$said" | sed '${1!d;}; s/^/obstacle=/'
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

# go_back VERSION INSTALLER SUM
go_back() {
  coreutil setup downgrade "$1"
  install_archive "$2" "$3"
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

# check: prints what `coreutil setup check` objects to, and fails if that is more than a warning. A restart may still be settling, so it
# tries again. A missing backup is left out, because the timer of a new member has not fired yet.
check() {
  for pause in 0 5 10 15; do
    sleep $pause
    code=0
    said=$(coreutil setup check 2>&1) || code=$?
    [ "$code" -gt 1 ] || break
  done
  printf '%s\n' "$said" | sed -E '/^(OK|WARNING|CRITICAL): /d; /^ok /d; /^warning +backup /d' >&2
  [ "$code" -le 1 ]
}
