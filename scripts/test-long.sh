# shellcheck shell=bash
# The verb test-long, which runs what CI leaves out. build.sh reads this file, and provides its functions.

# Prints a line for each stage, with its name and its verbs. Each stage must take less than 45 minutes on two cores.
list_long_stages() {
  cat <<'STAGES'
vm             vm
arm64          arm64
backups        soak --target backups
memory-cgroup  soak --target memory --limit cgroup
memory-machine soak --target memory --limit machine
seeds-first    simulate --seeds 2000 --from 1; simulate --target fleet --seeds 20 --from 1
seeds-etcd     simulate; fuzz; faults --seed SEED
seeds-fleet    simulate --target fleet --seeds 100
seeds-user     simulate --target user --seeds 200; simulate --target user-nodes --seeds 4
seeds-input    fuzz --target template; fuzz --target snapshot; fuzz --target unitd; fuzz --target ingress
seeds-systemd  fuzz --target scenarios --seed 1:120
mistakes       simulate --target mistakes
lengthy        soak --target lengthy
repetitions    soak --target repetitions
crashes        soak
members        soak --target members
restarts       soak --target restarts
growth         soak --target growth --rounds 1000
footprint      soak --target footprint
alerts         soak --target alerts
visitors       soak --target visitors
failover       soak --target failover
postgres       soak --target postgres
archive        soak --target archive
store          soak --target store
laptop         soak --target laptop
rented         soak --target rented
downgrade      soak --target downgrade
outages        soak --target outages
matrix-address soak --target matrix --cells /address
matrix-leaders soak --target matrix --cells /engine
matrix-web     soak --target matrix --cells /web
matrix-primary soak --target matrix --cells /primary
matrix-sync    soak --target matrix --cells /sync
calm           soak --target calm
power          soak --target power
damage         soak --target damage
kubernetes     kubernetes
vagrant        vagrant
client         client
release        signed-release
debian13       debian13
STAGES
}

# test_long [--list | STAGE …]: a failure ends no other stage, so one run shows all that stands in the way of a release.
test_long() {
  local stages stage long_rows='' is_interrupted=false
  if [ "${1:-}" = --list ]; then
    stages=$(choose_long_stages "${@:2}")
    list_long_stages | grep -E "^(${stages//$'\n'/|}) "
    return
  fi
  stages=$(choose_long_stages "$@")
  [ "$(id -u)" = 0 ] || fail "test-long needs root, because it boots hosts with systemd"
  mkdir -p "${out:?}/test-long"
  trap is_interrupted=true INT
  for stage in $stages; do
    if $is_interrupted; then
      long_rows+=$(format_long_row "$stage" - - - - - 'not run')$'\n'
    else
      run_long_stage "$stage"
    fi
  done
  echo
  format_long_row STAGE RESULT TIME PASSED FAILED SKIPPED LOG
  printf %s "$long_rows"
  echo "$passed passed, $failed failed, $skipped skipped"
  [ "$failed" = 0 ] && ! $is_interrupted
}

# choose_long_stages [NAME …]: prints the stages with these names, or all. The word before a dash stands for its group.
choose_long_stages() {
  local all name
  all=$(list_long_stages | cut -d' ' -f1)
  [ $# -gt 0 ] || echo "$all"
  for name in "$@"; do
    awk -F- -v name="$name" '$0 == name || $1 == name' <<<"$all" | grep . ||
      fail "test-long has no stage '$name'; stages: ${all//$'\n'/ }; the word before a dash runs its group"
  done | awk '!seen[$0]++'
}

format_long_row() { printf '%-14s %-6s %6s %7s %7s %8s  %s\n' "$@"; }

# run_long_stage STAGE: adds its counts to the totals, and its line to $long_rows. The log keeps the earlier runs, because only it
# has their seeds.
run_long_stage() {
  local log=out/test-long/$1.log begun=$SECONDS commands command result=ok duration
  local stage_passed=0 stage_failed=0 stage_skipped=0
  IFS=';' read -r -a commands < <(list_long_stages | sed -n "s/^$1  *//p")
  for command in "${commands[@]}"; do
    # shellcheck disable=SC2086 # The command has several words.
    $is_interrupted || run_long_verb "$log" ${command/SEED/$RANDOM}
  done
  if [ "$stage_failed" != 0 ] || $is_interrupted; then
    result=FAILED
  fi
  printf -v duration %d:%02d $(((SECONDS - begun) / 60)) $(((SECONDS - begun) % 60))
  long_rows+=$(format_long_row "$1" "$result" "$duration" "$stage_passed" "$stage_failed" "$stage_skipped" "$log")$'\n'
  passed=$((passed + stage_passed))
  failed=$((failed + stage_failed))
  skipped=$((skipped + stage_skipped))
}

# run_long_verb LOG VERB [ARGUMENT …]: adds its counts to those of the stage. As in CI, a test may not be skipped for want of a peer.
run_long_verb() {
  local log=$1 first_line code=0 summary passes failures skips
  shift
  echo "==> $(date '+%F %T') ./build.sh $*" | tee -a "$log"
  first_line=$(wc -l <"$log")
  CI=true ./build.sh "$@" 2>&1 | tee -a "$log" || code=$?
  summary=$(tail -n "+$first_line" "$log" | grep -aE '^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$' | tail -n 1) || true
  read -r passes _ failures _ skips _ <<<"${summary:-0 passed, 1 failed, 0 skipped}"
  # A verb also fails without a failed test, as when all its tests were skipped.
  if [ "$code" != 0 ] && [ "$failures" = 0 ]; then
    failures=1
  fi
  stage_passed=$((stage_passed + passes))
  stage_failed=$((stage_failed + failures))
  stage_skipped=$((stage_skipped + skips))
}
