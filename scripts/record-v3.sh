#!/usr/bin/env bash
# Lets etcd write keys, leases and history of the v3 API to ./v3. record-data.sh runs this script in its namespaces.
set -euo pipefail
# shellcheck source=scripts/record-common.sh
. "$(dirname "$0")/record-common.sh"
client=http://127.0.0.1:2379
all='key: "AA==", range_end: "AA=="'

# body FILTER: prints a request. In the filter, b is the encoding of keys and values.
body() { jq -nc "def b: @base64; $1"; }
call() { curl -fsS "$client/v3/$1" -d "$(body "$2")"; }
change() { call "$@" >/dev/null; }
revision() { call kv/range '{key: "/"|b}' | jq -r .header.revision; }

# start_etcd FLAG …
start_etcd() {
  etcd --name fixture --data-dir v3/etcd "$@" 2>/run/etcd.log &
  etcd_pid=$!
  until_true curl -fsS $client/health
}

stop_etcd() {
  kill "$etcd_pid"
  wait "$etcd_pid"
}

# write_keys NAME LEASE: the same writes go before and behind the snapshot, so that both the snapshot and the log have each kind.
write_keys() {
  local plain="key: \"/$1/plain\"|b" revoked=$(($2 + 1))
  change kv/put "{$plain, value: \"one\"|b}"
  change kv/put "{$plain, value: \"zwei äß €\"|b}"
  change kv/put "{key: \"$1 without a slash\"|b, value: \"/wAK\"}"
  change kv/put "{key: \"/$1\"|b, value: \"also a directory\"|b}"
  change lease/grant "{ID: $2, TTL: $century}"
  change kv/put "{key: \"/$1/leased\"|b, value: \"lasting\"|b, lease: $2}"
  change lease/keepalive "{ID: $2}"
  change lease/grant "{ID: $revoked, TTL: $century}"
  change kv/put "{key: \"/$1/revoked\"|b, lease: $revoked}"
  change lease/revoke "{ID: $revoked}"
  change kv/txn "{compare: [{$plain, target: \"VERSION\", version: 2}],
    success: [{request_put: {$plain, value: \"three\"|b}}, {request_put: {key: \"/$1/gone\"|b, value: \"deleted\"|b}}]}"
  change kv/deleterange "{key: \"/$1/gone\"|b}"
  etcdctl set --ttl "$century" "/$1/of-v2" ttl >/dev/null
}

# answer FILE PATH FILTER: saves the first message of the answer, which may be an error or the beginning of an endless stream.
answer() {
  local request
  request=$(body "$3")
  jq -nc --arg path "/v3/$2" --argjson request "$request" '{$path, $request, body: first(inputs | select(.result.created | not))}' \
    < <(curl -sN --max-time 60 "$client/v3/$2" -d "$request") >>"answers/$1.jsonl"
}

# record_present FILE
record_present() {
  answer "$1" kv/range "{$all}"
  answer "$1" lease/leases '{}'
  answer "$1" lease/timetolive '{ID: 10, keys: true}'
  answer "$1" lease/timetolive '{ID: 20, keys: true}'
}

# record_history COMPACTED
record_history() {
  local past
  for past in $(seq $(($1 - 1)) "$(revision)"); do
    answer v3-history kv/range "{$all, revision: $past}"
  done
  answer v3-history watch "{create_request: {$all, start_revision: $(($1 + 1)), prev_kv: true}}"
}

# Only the target of a copy has commands of format 6 in its log.
record_copy() {
  local source=$client client=http://127.0.0.1:2389 etcd_pid
  etcd --name copy --data-dir v3/copy --enable-v3 --listen-client-urls $client --advertise-client-urls $client \
    --listen-peer-urls http://127.0.0.1:2390 2>/run/copy.log &
  etcd_pid=$!
  until_true revision
  etcdctl3 --endpoints "$source" copy $client >/dev/null
  record_present v3-copy
  stop_etcd
}

mkdir v3
start_etcd
etcdctl set /before "the switch" >/dev/null
etcdctl enable-v3 >/dev/null
change kv/put '{key: "/compacted"|b, value: "one"|b}'
change kv/put '{key: "/compacted"|b, value: "two"|b}'
compacted=$(revision)
change kv/compaction "{revision: $compacted}"
write_keys old 10
stop_etcd

# A start with a small count writes snapshots. The next start leaves all later entries in the log.
start_etcd --snapshot-count 1
until_true compgen -G 'v3/etcd/member/snap/*.snap'
stop_etcd
start_etcd
write_keys new 20
change kv/compaction "{revision: $((compacted + 1))}"
record_present v3
record_history $((compacted + 1))
etcdctl backup --from $client v3/backup >/dev/null
record_copy
stop_etcd
