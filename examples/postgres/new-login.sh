#!/bin/bash
# new-login.sh APP [DATABASE]: gives the programs of a database a new user and password in the secret APP-login, and locks the earlier ones.
# For another database than app, the secret is APP-DATABASE-login.
# A role has only one password, and the programs restart in turn, so the new password needs a new role. You can repeat an interrupted run.
set -euo pipefail

fail() { echo "new-login.sh: $*" >&2; exit 1; }

[[ $# = 1 || $# = 2 ]] || fail "name the application, and the database unless that is app, as in: new-login.sh pg shop"
app=$1 database=${2:-app}
[[ $database =~ ^[a-z][a-z0-9_]{0,39}$ && $database != postgres ]] || fail "'$database' is no database of programs: take one from DATABASES"
secret=$app-$database-login
[ "$database" != app ] || secret=$app-login
login=${database}_$(date -u +%Y%m%d%H%M%S)
password=$(od -An -N24 -tx1 /dev/urandom | tr -d ' \n')

sql() { fleetctl exec --app "$app" db psql --quiet --set ON_ERROR_STOP=on "$database"; }

# The login acts as the database's owner, so it owns no table itself. The settings keep its password out of the log.
sql <<SQL || fail "$app has no new login, and its programs keep the present one: remove the cause above, and repeat this command"
SET log_statement = none; SET log_min_error_statement = panic; SET log_min_duration_statement = -1;
BEGIN;
CREATE ROLE "$login" LOGIN PASSWORD '$password' IN ROLE "$database";
ALTER ROLE "$login" SET role = "$database";
COMMIT;
SQL

printf 'PGUSER=%s\nPGPASSWORD=%s\n' "$login" "$password" | fleetctl secret set "$secret" ||
  fail "not all programs have the new login, so the earlier ones stay valid: remove the cause above, and repeat this command"

sql <<SQL || fail "the earlier logins are still valid: remove the cause above, and repeat this command"
SELECT format('ALTER ROLE %I NOLOGIN PASSWORD NULL', rolname) FROM pg_roles
  WHERE rolname ~ '^${database}_[0-9]{14}$' AND rolname <> '$login' AND rolcanlogin \gexec
SQL
echo "The secret $secret has the login $login, and the earlier ones are locked."
