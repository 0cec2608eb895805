#!/bin/bash
# recover.sh FROM TO TIME [OPTION…]: deploys the new application TO with all databases and roles that FROM had at TIME.
# TIME has a zone, as in 2026-12-24T10:00:00Z, or is "latest". The options go to 'fleetctl deploy', after the values of postgres.values.
# FROM need not exist any more, because only its archive is read.
# recover.sh --replace APP TIME: puts APP itself back to TIME, and sets its present files aside.
# recover.sh --undo APP: returns to the files that the last --replace has set aside.
set -euo pipefail
recipe=$(dirname "$0")

fail() { echo "recover.sh: $*" >&2; exit 1; }

# Sets app and archive.
read_source() {
  [[ $1 =~ ^([a-z][a-z0-9-]*)(/([a-z0-9-]+))?$ ]] || fail "'$1' is neither APP nor APP/ARCHIVE"
  app=${BASH_REMATCH[1]} archive=${BASH_REMATCH[3]:-}
}

check_time() {
  local moment='^[0-9]{4}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}(:[0-9]{2}([.,][0-9]+)?)? ?(Z|UTC|[+-][0-9]{2}(:?[0-9]{2})?)$'
  [[ $1 = latest || $1 =~ $moment ]] || fail "'$1' is not 'latest', and no time with a zone, such as 2026-12-24T10:00:00+01:00"
}

case ${1:-} in
  --replace)
    [ $# = 3 ] || fail "name only the application and the time, as in: $0 --replace pg 2026-12-24T10:00:00Z"
    read_source "$2"
    check_time "$3"
    exec "$recipe/scripts/replace" "$app" replace "$archive" "$3"
    ;;
  --undo)
    [ $# = 2 ] || fail "name only the application, as in: $0 --undo pg"
    read_source "$2"
    exec "$recipe/scripts/replace" "$app" undo "$archive"
    ;;
esac

[ $# -ge 3 ] || fail "name the source, the new application and the time, as in: $0 pg rescue latest --set DB_PORT=5434 --set API_PORT=8009"
from=$1 to=$2 time=$3
shift 3
read_source "$from"
check_time "$time"

# This is the longest timeout. A recovery that fails ends the deployment at once.
[[ " $*" = *' --timeout'* ]] || set -- --timeout 1h "$@"

# Lists each secret that the values name for the bucket or for further users, with commas between them.
list_secrets() {
  local word
  for word in "$recipe/default.values" "$recipe/postgres.values" "$@"; do
    word=${word#--set=} word=${word#--set-file=}
    if [ -f "$word" ]; then cat "$word"; else printf %s "$word"; fi
    echo
  done | sed -En "s/^ *(BACKUP|PASSWORDS) *= *[\"']?([[:alnum:]_.-]+).*/\2/p" | sort -u | paste -sd, -
}

# A preview may have no backups, and an archive would outlast it. It needs the secrets of production to read that archive.
files=("$recipe")
if [[ " $*" = *' --expire'* ]]; then
  files=(--set IS_PREVIEW=yes --share "$(list_secrets "$@")" "$recipe/db@.service" "$recipe/login.service")
fi

set -- --app "$to" --set-file "$recipe/postgres.values" "$@" --set "RECOVER_FROM=$from" --set "RECOVER_TIME=$time" \
  --set "RECOVER_ID=recovered-$(date -u +%Y%m%d-%H%M%S)-$RANDOM" "${files[@]}"

"$recipe/prepare.sh" --renew "$to" >&2
output=$(mktemp)
trap 'rm "$output"' EXIT
if ! fleetctl deploy "$@" 2>&1 | tee "$output"; then
  reason=$(sed -n 's/^ *Refused: //p' "$output" | tail -n 1)
  [ -z "$reason" ] || fail "$reason. Repeat the command with the correction, or give up with: fleetctl destroy --app $to"
  fail "$to is not ready, for the reason above. If that is only the timeout, the recovery goes on: see $recipe/archive.md"
fi
# shellcheck disable=SC2016 # The instance's shell expands it.
fleetctl exec --app "$to" db sh -c 'tail -n 1 "$STATE_DIRECTORY/data/recovered"' </dev/null
