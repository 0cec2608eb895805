# shellcheck shell=bash
# The verb stage, which runs a part of CI alone. build.sh reads this file after test-suites.sh, and provides its functions.

# The folders of the functional tests in each stage. The stage "other" has all the rest, so no test can fall between two stages.
# test-system runs them from one queue, because each stage would otherwise end with its longest test alone.
declare -A stage_folders=(
  [etcd]='Cluster Etcd Patroni Recorded SmallMachines V3'
  [unitd]='Units'
  [fleet]='Alerts Fleet Inspection Metrics Shipping Users'
  [containers]='Backups Containers'
  [sites]='Failover Firewall Ingress Routes'
  [guides]='Documents'
  [releases]='Releases Upgrades'
)
ci_stages=(lint build unit loopback publish unit-system etcd unitd fleet containers sites guides releases other)

# run_stages STAGE …: each one provides what it needs.
run_stages() {
  local stage
  [ $# -gt 0 ] || fail "name at least one stage; stages: ${ci_stages[*]}"
  for stage in "$@"; do
    printf '%s\n' "${ci_stages[@]}" | grep -xF -- "$stage" >/dev/null || fail "CI has no stage '$stage'; stages: ${ci_stages[*]}"
  done
  begin_phases
  for stage in "$@"; do
    say "stage $stage"
    run_stage "$stage"
  done
  print_durations stage-times.txt
  summary
}

run_stage() {
  # shellcheck disable=SC2034 # A stage of the system tests sets the launcher, which must not reach the next one.
  local filters launcher=()
  case $1 in
    lint) lint_sources ;;
    build) phase build build ;;
    unit) prepare_quick_suite; run_unit_tests ;;
    loopback) prepare_quick_suite; run_loopback_tests ;;
    publish) phase publish publish ;;
    unit-system) prepare_system_suite; run_system_unit_tests ;;
    *)
      prepare_system_suite
      mapfile -t filters < <(list_stage_filters "$1")
      phase "$1" run_functional_tests "${filters[@]}" ;;
  esac
}

# list_stage_filters STAGE: prints the options with which xunit selects its tests, one word in each line.
list_stage_filters() {
  local option=-class folders=${stage_folders[$1]:-} folder
  if [ "$1" = other ]; then
    option=-class- folders=${stage_folders[*]}
  fi
  for folder in $folders; do
    printf '%s\n' "$option" "${functional_tests:?}.$folder.*"
  done
}
