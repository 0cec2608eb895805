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
