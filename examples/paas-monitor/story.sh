#!/usr/bin/env bash
# Runs the whole example on one machine: a node (etcd, fleetd, confd, unitd), and three paas-monitors with their sidekicks as fleet units.
# nginx is in front of them. confd renders its configuration from the addresses that the sidekicks write.
#   story.sh          runs until Ctrl-C
#   story.sh --once   checks each step, stops everything, and exits with 0. If a step fails, a line names it
#   --etcd URL        uses an existing etcd instead of the node's, with a registry of its own that the end removes
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
bin=${COREUTIL_PROGRAMS:-$root/out/bin}
is_once=false
etcd=''
while [ $# -gt 0 ]; do
  case $1 in
    --once) is_once=true ;;
    --etcd) [ $# -gt 1 ] || { echo "story.sh: --etcd needs a URL such as http://127.0.0.1:2379" >&2; exit 2; }; etcd=$2; shift ;;
    *) echo "story.sh: unknown argument '$1'; use --once, --etcd URL, or no argument" >&2; exit 2 ;;
  esac
  shift
done
state=$root/out/node
if $is_once; then state=$root/out/node-once; fi
page=http://127.0.0.1:8080
export PATH=$bin:$PATH:/usr/sbin FLEETCTL_ENDPOINT=unix://$state/fleet.sock
node_pid='' nginx_pid='' confd_pid=''
ports=(8080)
registry=/_coreos.com/paas-monitor-example
# The seconds for a step that starts programs. A managed build compiles its code at each start, which is slow on a busy machine.
start_timeout=90
if [ -n "$etcd" ]; then export ETCDCTL_ENDPOINTS=$etcd; else ports+=(2379 2380 4001 7001); fi

say() { printf '%s\n' "$*"; }
fail() {
  say "FAILED: $*"
  say "--- the last lines of $state/node.log:"
  tail -n 25 "$state/node.log" 2>/dev/null || true
  exit 1
}

tear_down() {
  trap '' INT TERM
  [ -z "$nginx_pid" ] || kill -QUIT "$nginx_pid" 2>/dev/null || true
  [ -z "$node_pid" ] || kill -TERM "$node_pid" 2>/dev/null || true
  [ -z "$nginx_pid" ] || wait "$nginx_pid" 2>/dev/null || true
  [ -z "$node_pid" ] || wait "$node_pid" 2>/dev/null || true
  [ -z "$etcd" ] || [ -z "$node_pid" ] || leave_etcd
}
# fleetd leaves its supervisor running. The supervisor ends the sidekicks, which remove their keys.
leave_etcd() {
  kill -TERM "$confd_pid" 2>/dev/null || true
  pkill -TERM -f -- "unitd --state-dir $state/unitd" || true
  while pgrep -f -- "unitd --state-dir $state/unitd" >/dev/null; do sleep 0.1; done
  # An etcd with both APIs has two stores, and fleetd writes its choice to the second one.
  etcdctl rm --recursive "$registry" >/dev/null 2>&1 || true
  etcdctl --etcd-api v3 rm --recursive "$registry" >/dev/null 2>&1 || true
}
trap tear_down EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# within SECONDS MESSAGE COMMAND…: repeats the command until it succeeds. After this time the script fails with the message.
within() {
  local limit=$1 what=$2; shift 2
  local end=$((SECONDS + limit))
  until "$@"; do
    [ $SECONDS -lt $end ] || fail "$what (waited $limit s)"
    [ -z "$node_pid" ] || kill -0 "$node_pid" 2>/dev/null || fail "the node ended: $(tail -n 1 "$state/node.log")"
    sleep 0.2
  done
}

free_port() { ! (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
node_answers() { [ -S "$state/fleet.sock" ] && fleetctl list-machines --no-legend 2>/dev/null | grep -q .; }
states() { fleetctl list-units --no-legend --fields=unit,active 2>/dev/null; }
active() { [ "$(states | grep -cE "^paas-monitor(-presence)?@.*[[:space:]]active$" || true)" -ge "$1" ]; }
upstreams() { grep -c '^ *server [0-9]' "$state/nginx/nginx.conf" 2>/dev/null || true; }
rendered() { [ "$(upstreams)" = "$1" ]; }
# Prints the names of the instances that answer thirty requests through nginx, one per line.
answering() { local _; for _ in $(seq 30); do curl -sf -m 2 -w '\n' "$page/status" | sed -n 's/.*"name":"\([^"]*\)".*/\1/p'; done | sort -u; }
all_answer() { [ "$(answering | wc -l)" = "$1" ]; }
main_pid() { unitctl --state-dir "$state/unitd" show -p MainPID "paas-monitor@$1.service" | sed -n 's/^MainPID=//p'; }
unitctl() { coreutil unitctl "$@"; }
restarted() { local now; now=$(main_pid "$1"); [ "${now:-0}" != 0 ] && [ "$now" != "$2" ]; }

for port in "${ports[@]}"; do
  free_port $port || fail "port $port of 127.0.0.1 is in use; stop the program that listens there (ss -ltnp names it) and try again"
done
if $is_once; then rm -rf "$state"; fi
mkdir -p "$state/nginx" "$state/confd/conf.d" "$state/confd/templates"
cp "$here/nginx.toml" "$state/confd/conf.d/"
cp "$here/nginx.tmpl" "$state/confd/templates/"

# The node gets its own session, so that Ctrl-C reaches only this script. The script then stops nginx and the node.
cd "$state"
if [ -z "$etcd" ]; then
  setsid coreutil node --data-dir "$state" --confdir "$state/confd" --address 127.0.0.1 >"$state/node.log" 2>&1 &
  node_pid=$!
else
  etcdctl get / >/dev/null 2>&1 || [ $? = 1 ] || fail "etcd does not answer at $etcd: $(etcdctl get / 2>&1 | tail -n 1)"
  setsid fleetd --etcd-servers="$etcd" --etcd-key-prefix="$registry" --state-dir="$state" --unit-manager=embedded --public-ip=127.0.0.1 \
    --machine-id="$(tr -d - </proc/sys/kernel/random/uuid)" --listen="unix://$state/fleet.sock" >"$state/node.log" 2>&1 &
  node_pid=$!
  setsid confd -watch -backend etcd -node "$etcd" -confdir "$state/confd" >"$state/confd.log" 2>&1 &
  confd_pid=$!
fi
within $start_timeout "the node does not answer on fleet.sock" node_answers
say "node up: etcd on ${etcd:-127.0.0.1:2379 and :4001}, fleet API on $state/fleet.sock, log in $state/node.log"
etcdctl mkdir /services/paas-monitor >/dev/null 2>&1 || true

cd "$here"
if [ -n "$etcd" ]; then
  # The sidekicks must write to the same etcd.
  rm -rf "$state/units"; mkdir "$state/units"
  cp -a instances ./*.service "$state/units/"
  sed -i "s|^\[Service\]|&\nEnvironment=ETCDCTL_ENDPOINTS=$etcd|" "$state/units/paas-monitor-presence@.service"
  cd "$state/units"
fi
fleetctl start --no-block instances/* >/dev/null
within $start_timeout "the six units do not become active" active 6
say "paas-monitor@1..3 and their sidekicks run"
within $start_timeout "confd has not rendered three upstreams" rendered 3
nginx -p "$state/nginx" -c "$state/nginx/nginx.conf" -g 'daemon off;' &
nginx_pid=$!
within 10 "three instances do not answer through nginx" all_answer 3

if ! $is_once; then
  while kill -0 "$node_pid" 2>/dev/null; do
    [ ! -t 1 ] || printf '\033[H\033[2J'
    say "paas-monitor: $page/    (Ctrl-C takes everything down)"
    say ""
    fleetctl list-units 2>/dev/null || true
    say ""
    # One substitution to a command, because bash 5.2 takes a trap that runs between two of them for a syntax error.
    count=$(upstreams)
    say "nginx has $count upstreams; answering now: $(answering | tr '\n' ' ')"
    # With sleep in the background and wait, the script reacts to Ctrl-C at once.
    sleep 2 & wait $!
  done
  fail "the node ended: $(tail -n 1 "$state/node.log")"
fi

say "three instances answer behind $page/"
first=$(main_pid 1)
kill -9 "$first" || fail "the main process of paas-monitor@1 ($first) cannot be killed"
within $start_timeout "paas-monitor@1 did not come back after kill -9" restarted 1 "$first"
within $start_timeout "three instances do not answer after the restart" all_answer 3
say "paas-monitor@1 was killed with -9 and is back"
fleetctl stop paas-monitor@2.service >/dev/null 2>&1 || fail "fleetctl stop paas-monitor@2 exited with $?"
within 25 "the configuration still names paas-monitor@2 after its TTL" rendered 2
within 10 "the two others do not answer" all_answer 2
say "paas-monitor@2 was stopped and left the configuration"
tear_down
nginx_pid='' node_pid=''
for port in "${ports[@]}" 13371 13372 13373; do
  free_port $port || fail "port $port is still open after the end"
done
left=$(pgrep -f "$state|paas-monitor --port 1337[123] " || true)
[ -z "$left" ] || fail "processes are left behind: $(ps -o pid=,args= -p $left | head -n 3)"
[ -z "$(grep " $state" /proc/mounts || true)" ] || fail "mounts are left behind below $state"
say "all down again, nothing left behind"
