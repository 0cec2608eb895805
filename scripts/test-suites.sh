# shellcheck shell=bash
# The verbs check, test and test-system. build.sh reads this file, and provides its functions.
#
# The quick suite has the unit tests without [SystemTest] or [SlowTest], and the functional tests with [LoopbackTest] on the managed build.
# The system suite has the other unit tests, and all functional tests on the native binary. So no test can fall between the two.
# A test with [Lengthy] is skipped in both.

unit_tests=Coreutil.Tests
functional_tests=Coreutil.FunctionalTests
only_system=(-trait Suite=System)
without_system=(-trait- Suite=System)
only_loopback=(-trait Suite=Loopback)

check() {
  begin_phases
  lint_and_build
  run_unit_tests
  summary
}

run_quick_suite() {
  begin_phases
  lint_and_build
  run_unit_tests
  run_loopback_tests
  print_durations test-times.txt
  summary
}

run_system_suite() {
  begin_phases
  prepare_system_suite
  run_system_unit_tests
  phase "functional tests" run_functional_tests
  print_durations test-system-times.txt
  summary
}

run_unit_tests() { phase "unit tests" with_early_tiering run_tests "$unit_tests" "${without_system[@]}"; }

run_loopback_tests() { phase "end-to-end tests" on_managed_build run_tests "$functional_tests" "${only_loopback[@]}"; }

run_system_unit_tests() { phase "other unit tests" with_early_tiering run_tests "$unit_tests" "${only_system[@]}"; }

run_lengthy_tests() {
  [ "$(id -u)" = 0 ] || fail "soak --target lengthy needs root, because it boots hosts with systemd"
  begin_phases
  prepare_system_suite
  export COREUTIL_LENGTHY=1
  with_early_tiering run_tests "$unit_tests" -trait Suite=Lengthy
  run_tests "$functional_tests" -trait Suite=Lengthy
  long_summary
}

# Runs the tests that repeat a path of another test, such as on a second store.
run_repetitions() {
  [ "$(id -u)" = 0 ] || fail "soak --target repetitions needs root, because it boots hosts with systemd"
  begin_phases
  build
  prepare_system_tests false
  COREUTIL_REPETITIONS=1 run_tests "$functional_tests" -trait Suite=Repetitions
  long_summary
}

# run_matching_tests quick|system PATTERN: "quick" leaves out the preparation of the system tests if no match needs it.
run_matching_tests() {
  [ $# = 2 ] || fail "give one pattern; join several with |"
  local unit functional quick upgrades needs_release=false
  export COREUTIL_LENGTHY=1
  begin_phases
  build
  unit=$(matching_tests "$unit_tests" "$2")
  functional=$(matching_tests "$functional_tests" "$2")
  [ -n "$unit$functional" ] || fail "no test matches '$2'"
  quick=$(matching_tests "$unit_tests" "$2" "${without_system[@]}")$(matching_tests "$functional_tests" "$2" "${only_loopback[@]}")

  if [ "$1" = quick ] && [ "$quick" = "$unit$functional" ]; then
    provide_quick_peers
    run_named_tests "$unit_tests" "$unit"
    on_managed_build run_named_tests "$functional_tests" "$functional"
  else
    upgrades=$(matching_tests "$functional_tests" "$2" -trait Needs=EarlierRelease)
    [ -z "$upgrades" ] || needs_release=true
    [[ $functional != *.Laptop.* ]] || publish_client "${host_runtime:?}"
    prepare_system_tests "$needs_release"
    run_named_tests "$unit_tests" "$unit"
    run_named_tests "$functional_tests" "$functional"
  fi
  summary
}

# The check of the format uses one core, and so does the beginning of the build.
lint_and_build() {
  need_sdk
  phase "format (background)" check_format &
  local format=$!
  prepare_quick_suite
  wait "$format"
  phase lint lint
}

lint_sources() {
  need_sdk
  phase format check_format
  provide_linters
  phase lint lint
}

prepare_quick_suite() {
  # The downloads need the network, and the compiler needs the processor.
  phase "peers (background)" provide_quick_peers &
  phase build build
  wait $!
}

prepare_system_suite() {
  [ "$(id -u)" = 0 ] || fail "test-system needs root, because it boots hosts with systemd; './build.sh test' does not"
  phase build build
  # The client is compiled while the peers are downloaded.
  phase "client (background)" publish_client "${host_runtime:?}" &
  local client=$!
  prepare_system_tests true
  wait "$client"
}

check_format() {
  with_large_heap dotnet format whitespace --folder --verify-no-changes --exclude out ||
    fail "'dotnet format' has failed; if it names files above, repair them with: dotnet format whitespace --folder"
}

lint() {
  run_linter shellcheck shellcheck
  run_linter eslint npm
  run_linter flake8 flake8
  run_linter mypy mypy
}

# run_linter LINTER NEEDED_COMMAND
run_linter() {
  if command -v "$2" >/dev/null; then
    scripts/lint.sh "$1"
  else
    skip_check "the linter $1 needs the command $2"
  fi
}

# Gives out/managed the layout of out. It uses the unit tests' copy of the program.
link_managed_build() {
  local programs=$PWD/tests/$unit_tests/bin/${configuration:?}/net11.0/${host_runtime:?}
  link_managed "$programs"
  mkdir -p "${out:?}/managed"
  ln -sfn "$programs" "$out/managed/bin"
  ln -sfn bin/coreutil "$out/managed/coreutil"
}

# on_managed_build COMMAND …
on_managed_build() {
  link_managed_build
  COREUTIL_PUBLISHED=$out/managed "$@"
}

# prepare_system_tests NEEDS_RELEASE: provides the native binary and the peers, and with "true" the release that the upgrades start from.
prepare_system_tests() {
  local peers
  need_toolchain
  link_managed_build
  phase "peers and hosts (background)" provide_system_peers &
  peers=$!
  phase "publish (background)" publish_if_stale &
  if $1; then
    phase "earlier release" provide_release unoptimized
  fi
  wait $!
  wait "$peers"
  # shellcheck disable=SC2034 # run_tests reads it.
  launcher=(with_peers scripts/in-memory.sh)
}
