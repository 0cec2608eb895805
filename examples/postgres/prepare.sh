#!/bin/bash
# prepare.sh APP… [--set-file FILE] [--set BACKUP=SECRET]: gives the Patroni of each application keys in etcd that nothing else can
# change, and tries the bucket that the values name. A repeated run changes nothing.
# prepare.sh --rotate APP…: gives a running database new passwords.
# prepare.sh --renew APP: also forgets an earlier database of that name, of which neither units nor data are left.
# Run it wherever fleetctl reaches the cluster, such as on your laptop with FLEETCTL_TUNNEL.
set -euo pipefail
recipe=$(dirname "$0")

fail() { echo "prepare.sh: $*" >&2; exit 1; }

# run_on PLACEMENT STEP ARGUMENT…: runs a step of scripts/prepare-member as a job.
run_on() {
  printf '%s\n' '[Service]' "ExecStart=\${FETCH_DIRECTORY}/prepare-member ${*:2}" '[X-Fleet]' "$1" Fetch=./prepare-member \
    >"$work/postgres-prepare.service"
  fleetctl run "$work/postgres-prepare.service" </dev/null
}

# The job has the secret as the instances will. A bucket without a secret is no failure yet, because the deployment refuses that.
try_bucket() {
  local output
  cp -R "$recipe/patroni" "$recipe/default.values" "$work"
  cat >"$work/postgres-bucket.service" <<'UNIT'
[Unit]
ConditionPathExists=/usr/bin/python3
[Service]
DynamicUser=yes
ExecStart=/usr/bin/python3 ${FETCH_DIRECTORY}/monitor/trial.py
[X-Fleet]
MembersOnly=true
Fetch=./patroni
CredentialEnvironmentFile=@BACKUP@
UNIT
  if output=$(fleetctl run --set-file "$recipe/postgres.values" "$@" "$work/postgres-bucket.service" 2>&1 </dev/null); then
    grep -E '^(pgBackRest|WARNING)' <<<"$output" || true
  elif [[ $output =~ the\ secret\ [^\ ]+\ is\ not\ set ]]; then
    echo "WARNING: the bucket was not tried, because ${BASH_REMATCH[0]}. Set it, and repeat this command." >&2
  else
    echo "$output" >&2
    fail "the database would have no archive: correct that, and repeat this command. If BACKUP is in a file of your own, add --set-file"
  fi
}

step=add
case ${1:-} in
  --rotate | --renew)
    step=${1#--}
    shift
    ;;
esac
apps=()
while [[ $# -gt 0 && $1 != --set* ]]; do
  [[ $1 =~ ^[a-z][a-z0-9-]{0,24}$ ]] || fail "'$1' needs up to 25 small letters, digits and dashes, with a letter first"
  apps+=("$1")
  shift
done
[ ${#apps[@]} -gt 0 ] || fail "name the application, as in: prepare.sh pg"
command -v fleetctl >/dev/null || fail "fleetctl is not in PATH"
fleetctl list-machines >/dev/null || fail "fleetctl does not reach the cluster: on a laptop, set FLEETCTL_TUNNEL"

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
install -m 755 "$recipe/scripts/prepare-member" "$work"

members=$(run_on MembersOnly=true list) || fail "cannot list the members: $members"
absent=$(awk '$1 == "member" && $4 != "up" { print $3 " is " $4; exit }' <<<"$members")
if [ -n "$absent" ] && ! grep -qx prepared <<<"$members"; then
  fail "$absent, and the first preparation needs each member: bring it back or undrain it, and repeat this command"
fi
while read -r _ id name state; do
  if [ "$state" = up ]; then
    run_on "MachineID=$id" protect | sed "s/^/$name: /"
  else
    echo "WARNING: $name is $state. Unless it was prepared before, repeat this command when it is back." >&2
  fi
done < <(grep '^member ' <<<"$members")
run_on MembersOnly=true "$step" "${apps[@]}"
[ "$step" != add ] || try_bucket "$@"
