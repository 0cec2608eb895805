#!/bin/bash
# load.sh APP DATABASE <DUMP: replaces a database by a dump of pg_dump, whose objects then belong to the user of that database.
# The earlier database stays under another name. The dump is in the custom, tar or plain format, and may be gzipped.
set -euo pipefail

fail() { echo "load.sh: $*" >&2; exit 1; }

if [ $# != 2 ] || [ -t 0 ]; then
  fail "name the application and the database, and give the dump as input, as in: $0 pg app <latest.dump"
fi
app=$1 database=$2
[[ $database =~ ^[a-z][a-z0-9_]{0,39}$ ]] || fail "'$database' needs up to 40 small letters, digits and _, with a letter first"

# shellcheck disable=SC2016 # The instance's shell expands them.
fleetctl exec --app "$app" db sh -c '
  [ ! -e "$FETCH_DIRECTORY/load-dump" ] || exec "$FETCH_DIRECTORY/load-dump" "$0"
  echo "load.sh: the database runs an earlier recipe: deploy this one first" >&2; exit 1' "$database"

# That unit adds the extensions in DATABASES.
fleetctl restart --app "$app" login </dev/null >/dev/null ||
  fail "the dump is loaded, but may lack the extensions in DATABASES: see fleetctl logs --app $app login"
