#!/bin/bash
# prepare.sh APP…: gives the Patroni of each application keys in etcd that nothing else can change. A repeated run changes nothing.
# prepare.sh --rotate APP…: gives a running database new passwords.
# prepare.sh --renew APP: also forgets an earlier database of that name, of which neither units nor data are left.
# Run it wherever fleetctl reaches the cluster, such as on your laptop with FLEETCTL_TUNNEL.
set -euo pipefail

fail() { echo "prepare.sh: $*" >&2; exit 1; }

# run_on PLACEMENT STEP ARGUMENT…: runs a step of scripts/prepare-member as a job.
run_on() {
  printf '%s\n' '[Service]' "ExecStart=\${FETCH_DIRECTORY}/prepare-member ${*:2}" '[X-Fleet]' "$1" Fetch=./prepare-member \
    >"$work/postgres-prepare.service"
  fleetctl run "$work/postgres-prepare.service" </dev/null
}

step=add
case ${1:-} in
  --rotate | --renew)
    step=${1#--}
    shift
    ;;
esac
[ $# -gt 0 ] || fail "name the application, as in: prepare.sh pg"
for app in "$@"; do
  [[ $app =~ ^[a-z][a-z0-9-]{0,24}$ ]] || fail "'$app' needs up to 25 small letters, digits and dashes, with a letter first"
done
command -v fleetctl >/dev/null || fail "fleetctl is not in PATH"
fleetctl list-machines >/dev/null || fail "fleetctl does not reach the cluster: on a laptop, set FLEETCTL_TUNNEL"

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
install -m 755 "$(dirname "$0")/scripts/prepare-member" "$work"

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
run_on MembersOnly=true "$step" "$@"
