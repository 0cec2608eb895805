# shellcheck shell=bash
# etcdctl3.sh ETCDCTL URL: commands of etcdctl 3 with their output and exit code (Etcdctl3Tests)
program=$1 url=$2
etcdctl() { "$program" --endpoints "$url" --command-timeout 30s --dial-timeout 30s "$@"; }
exec 2>&1

# first LINES ARGUMENT …: prints the first lines of a command that runs until it is interrupted.
first() {
  local line count pid
  exec 3< <(exec "$program" --endpoints "$url" "${@:2}")
  pid=$!
  for ((count = 0; count < $1; count++)); do
    read -r -t 30 -u 3 line && echo "$line"
  done
  kill -INT "$pid"
  cat <&3
}

# The second client must wait until the first one has left.
race() {
  local second="'$program' --endpoints '$url' lock /race echo second enters"
  etcdctl lock /race -- sh -c "echo first enters; $second & sleep 1; echo first leaves" | cat
}

while read -r line; do
  echo "$ $line"
  eval "$line" </dev/null
  echo "exit code $?"
done <<'COMMANDS'
etcdctl put /a 1
etcdctl put /a/b 2
etcdctl put /a/b 3 --prev-kv
etcdctl put plain '<é&>'
etcdctl get / --prefix
etcdctl get '' --from-key --keys-only --order DESCEND --limit 2
etcdctl get /a/b --rev 3
etcdctl get /a/b --rev 99
etcdctl get /a/b -w fields | grep -v 'ID\|Term'
printf 'value("/a") = "1"\n\nput /t yes\nget /a\n\nput /t no\n\n' | etcdctl txn
printf 'mod("/a") > "90"\n\nput /t yes\n\ndel /t\n\n' | etcdctl txn
first 11 watch / --prefix --rev 3 --prev-kv
etcdctl del /a --prefix --prev-kv
lease=$(etcdctl lease grant 100 | cut -d' ' -f2)
etcdctl put /leased v --lease "$lease"
etcdctl lease timetolive "$lease" --keys | sed 's/remaining([0-9]*s)//'
etcdctl lease keep-alive --once "$lease"
etcdctl lease list
etcdctl lease revoke "$lease"
etcdctl lease timetolive "$lease"
etcdctl put /leased v --lease "$lease"
etcdctl get /leased
etcdctl compaction 5
etcdctl get /a/b --rev 3
etcdctl watch /a/b --rev 3
etcdctl lock /lock echo locked
race
first 2 elect /leader one
etcdctl get /lock /race0
etcdctl alarm list
etcdctl defrag
etcdctl endpoint health 2>&1 | sed 's/took.*//'
etcdctl member list
etcdctl auth enable
etcdctl user add root:secret
etcdctl user add ann:hers
etcdctl user add ann:again
etcdctl role add root
etcdctl role add app
etcdctl role grant-permission app readwrite /app/ --prefix
etcdctl role grant-permission app read /c /f
etcdctl role get app
etcdctl role list
etcdctl user grant-role root root
etcdctl user grant-role ann app
etcdctl user grant-role ann none
etcdctl user get ann
etcdctl auth enable
etcdctl get /app/x
etcdctl --user ann:wrong get /app/x
etcdctl --user ann:hers put /app/x 1
etcdctl --user ann:hers put /d 1
etcdctl --user ann:hers get /d /e
etcdctl --user ann:hers get / --prefix
etcdctl --user ann:hers user list
etcdctl --user root:secret user list
etcdctl --user root:secret role revoke-permission app /app/ --prefix
etcdctl --user ann:hers get /app/x
echo new | etcdctl --user root:secret user passwd ann --interactive=false
etcdctl --user ann:new get /d
etcdctl --user root:secret user revoke-role ann app
etcdctl --user root:secret role delete app
etcdctl --user root:secret user delete ann
etcdctl --user root:secret user delete root
etcdctl --user root:secret auth disable
etcdctl get /app/x
COMMANDS
