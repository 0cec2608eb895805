# shellcheck shell=bash
# etcdctl3.sh ETCDCTL URL FILE: runs the commands in the file, and prints their output and exit code (Etcdctl3Tests)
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
done <"$3"
