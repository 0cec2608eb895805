# shellcheck shell=bash
# What the scripts that record a release have in common.

machine=0123456789abcdef0123456789abcdef
# The tests open a record for many years, so whatever they compare has this time to live.
century=3153600000
export machine century

need_recording_host() {
  if [ "$(cat /etc/machine-id)" != "$machine" ]; then
    echo "${0##*/}: this is not the host of a recording: use record-data.sh" >&2
    exit 2
  fi
}

until_true() {
  local deadline=$((SECONDS + 60))
  until "$@" >/dev/null 2>&1; do
    if [ $SECONDS -gt $deadline ]; then
      echo "${0##*/}: this did not succeed in a minute: $*" >&2
      exit 1
    fi
    sleep 0.1
  done
}

# unit NAME LINE …
unit() { printf '%s\n' "${@:2}" >"/run/$1"; }

# join_worker ID PORT [OPTION_OF_SYSTEMD_RUN …]: the worker is a node, because a host has room for only one machine of setup.
join_worker() {
  mkdir -m 700 "/srv/$1"
  echo "$1" >"/srv/$1/machine-id"
  coreutil setup invite --worker >"/run/invitation-$1" &
  local invite=$!
  until_true grep NODE_TOKEN= "/run/invitation-$1"
  systemd-run --quiet --unit "node-$1" --property KillMode=mixed --setenv "$(grep -o 'NODE_TOKEN=[^ ]*' "/run/invitation-$1")" \
    "${@:3}" coreutil node --data-dir "/srv/$1" --address 127.0.0.1 --port "$2" --join 127.0.0.1:2381
  wait $invite
  until_true sh -c "fleetctl list-machines --full | grep $1"
}
