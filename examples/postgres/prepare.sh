#!/bin/bash
# prepare.sh APP…: gives the Patroni of each application keys in etcd that nothing else can change. Run it as root on each member, one
# after the other. A repeated run changes nothing.
# prepare.sh --rotate APP…: gives a running database new passwords. Run it on one member.
set -euo pipefail
socket=unix:///run/etcd-root/etcd.sock

fail() { echo "prepare.sh: $*" >&2; exit 1; }
# On a busy machine, the hash of a password takes longer than etcdctl's second.
as_root() { etcdctl --endpoints "$socket" --timeout 30s --total-timeout 30s "$@"; }
new_password() { od -An -N24 -tx1 /dev/urandom | tr -d ' \n'; }
has_line() { grep -xF -- "$1" >/dev/null; }

# Each member checks the writes that it receives, so each one needs the setting. A member that joins later inherits it.
protect_prefix() {
  local process keys setting
  process=$(systemctl show --property MainPID --value etcd)
  keys=$(tr '\0' '\n' <"/proc/$process/environ" | sed -n 's/^ETCD_PROTECTED_KEYS=//p')
  if [[ ,$keys, != *,/patroni,* ]]; then
    setting=ETCD_PROTECTED_KEYS=${keys:+$keys,}/patroni
    grep -qsxF "$setting" /etc/default/etcd || printf '\n%s\n' "$setting" >>/etc/default/etcd
    # Without this line in that file, the database refuses to start after a power cut.
    sync /etc/default/etcd /etc/default
    coreutil setup >/dev/null
  fi
  echo "This member protects /patroni."
}

# grant ROLE PATTERN
grant() {
  as_root role list | has_line "$1" || as_root role add "$1"
  as_root role get "$1" | sed '/^KV Write:/,$d' | has_line $'\t'"$2" || as_root role grant "$1" --path "$2" --read
  as_root role get "$1" | sed '1,/^KV Write:/d' | has_line $'\t'"$2" || as_root role grant "$1" --path "$2" --write
}

# Clients without a login keep all unprotected keys. Nobody needs the password of root, who has the socket.
enable_users() {
  local state
  state=$(curl -sSf --unix-socket "${socket#unix://}" http://localhost/v2/auth/enable)
  [[ $state != *true* ]] || return 0
  as_root user list | has_line root || ETCDCTL_NEW_PASSWORD=$(new_password) as_root user add root
  grant guest '/*'

  # etcdctl takes only paths, but a key of the v3 API need not begin with a slash.
  as_root role get guest | has_line $'\t*' || curl -sSf --unix-socket "${socket#unix://}" -X PUT http://localhost/v2/auth/roles/guest \
    -d '{"role": "guest", "grant": {"kv": {"read": ["*"], "write": ["*"]}}}'
  as_root auth enable 2>&1 | sed '/rights of the role guest/d; /Authentication Enabled/d' >&2
}

# Each login has a new user, so the old one works until all instances have the new secret. An interrupted run begins again.
add_login() {
  local name=$1-patroni secrets users user password superuser
  secrets=$(fleetctl secret list --no-legend | awk '{ print $1 }')
  if has_line "$name" <<<"$secrets" && ! $rotates; then
    as_root role list | has_line "$name" || fail "etcd lacks the role of the secret $name: remove the secret, or add --rotate"
    return
  fi
  users=$(as_root user list | sed -n "/^$name\.[0-9]*$/p")
  user=$name.$(date +%s%N) password=$(new_password) superuser=$(new_password)
  grant "$name" "/patroni/$1/*"
  ETCDCTL_NEW_PASSWORD=$password as_root user add "$user"
  as_root user grant "$user" --roles "$name"
  if $rotates; then
    # This commit must not wait for a standby, because an earlier attempt may have locked those out.
    fleetctl exec --app "$1" db psql --set ON_ERROR_STOP=on \
      <<<"SET log_min_error_statement = panic; SET synchronous_commit = local; ALTER ROLE postgres PASSWORD '$superuser'"
  fi
  printf '%s\n' "PATRONI_ETCD_USERNAME=$user" "PATRONI_ETCD_PASSWORD=$password" \
    PATRONI_RESTAPI_USERNAME=patroni "PATRONI_RESTAPI_PASSWORD=$(new_password)" \
    PATRONI_SUPERUSER_USERNAME=postgres "PATRONI_SUPERUSER_PASSWORD=$superuser" | fleetctl secret set "$name" ||
    fail "the secret $name lacks the new passwords, which the standbys need: remove the cause, and repeat this command"
  for user in $users; do
    as_root user remove "$user"
  done
}

rotates=false
if [ "${1:-}" = --rotate ]; then
  rotates=true
  shift
fi
[ $# -gt 0 ] || fail "name the application, as in: prepare.sh pg"
for app in "$@"; do
  [[ $app =~ ^[a-z][a-z0-9-]{0,24}$ ]] || fail "'$app' needs up to 25 small letters, digits and dashes, with a letter first"
done
if [ "$(id -u)" != 0 ] || [ ! -S "${socket#unix://}" ]; then
  fail "run this as root on a member of 'coreutil setup' whose etcd runs"
fi
protect_prefix
enable_users >/dev/null
for app in "$@"; do
  add_login "$app" >/dev/null
  echo "Only the secret $app-patroni may change /patroni/$app."
done
