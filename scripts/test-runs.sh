# shellcheck shell=bash
# Runs the test programs and counts their results. build.sh reads this file, and provides say, fail, $out and $configuration.

repeatable_tests=tests/repeatable-tests.txt
allowed_skips=tests/allowed-skips.txt
slowest_classes_shown=15
failure_lines_shown=6

passed=0 failed=0 skipped=0

# One line for each test or fixture of the last run, and of all runs: RESULT SECONDS CLASS METHOD.
last_results=''
all_results=''

# The beginning of each failure's report. CI shows only the end of the output, and the report may lie thousands of lines before it.
failure_reports=''

# The reason of each skipped test or check, one in each line.
skip_reasons=''

# The command through which test programs start, such as with_peers.
launcher=()

test_program() { find "tests/$1/bin/${configuration:?}" -name "$1" -type f -perm -u+x -print -quit; }

# matching_tests ASSEMBLY PATTERN [XUNIT_OPTION …]: prints the full names of the tests that match a regular expression, in any case.
matching_tests() {
  local names
  names=$("$(test_program "$1")" "${@:3}" -list methods -noColor | sed -n "/^$1\./p") || fail "$1 cannot list its tests"
  grep -iE -- "$2" <<<"$names" || [ $? = 1 ] || fail "'$2' is no regular expression"
}

# Prints a file without its comments and empty lines.
list_entries() { sed '/^#/d; /^$/d' "$1"; }

number_of() { sed -n "s/.*$1: \([0-9]*\).*/\1/p" <<<"$2"; }

# Turns xunit's XML report into lines of RESULT SECONDS CLASS METHOD.
read_results() {
  tr '<' '\n' <"$1" | awk '
    function attribute(name) {
      match($0, " " name "=\"[^\"]*")
      return substr($0, RSTART + length(name) + 3, RLENGTH - length(name) - 3)
    }
    /^test / { print attribute("result"), attribute("time"), attribute("type"), attribute("method") }'
}

# Prints the first line of the reason of each skipped test in xunit's XML report.
read_skip_reasons() {
  tr '<' '\n' <"$1" | sed -n "s/&lt;/</g; s/&gt;/>/g; s/&amp;/\&/g; s/^reason>//p"
}

# skip_check REASON: counts a check that cannot run like a skipped test.
skip_check() {
  skipped=$((skipped + 1))
  skip_reasons+=$1$'\n'
}

# count_results RESULT TEST: prints how many rows of a test had this result in the last run.
count_results() {
  awk -v result="$1" -v test="$2" '$1 == result && $3 "." $4 == test { rows++ } END { print rows + 0 }' <<<"$last_results"
}

# run_tests ASSEMBLY [XUNIT_OPTION …]: runs tests once, and adds their results to the totals.
run_tests() {
  local name=$1 directory code=0 line reports total failures errors skips
  shift
  directory=$(mktemp -d)
  touch "$directory/results.xml" "$directory/fixtures"
  # Below nohup the program would ignore SIGHUP, which a test needs.
  # xunit's last colour code would begin the line of the summary, which other scripts read.
  "${launcher[@]}" env --default-signal=HUP COREUTIL_KEEP_BINARY=1 COREUTIL_FIXTURE_TIMES="$directory/fixtures" \
    "$(test_program "$name")" "$@" -noColor -result-xml "$directory/results.xml" 2>&1 | tee "$directory/log" || code=$?
  skip_reasons+=$(read_skip_reasons "$directory/results.xml")$'\n'
  line=$(grep -aE 'Total: [0-9]+' "$directory/log" | tail -n 1) || true
  last_results=$(read_results "$directory/results.xml"; cat "$directory/fixtures")
  reports=$(grep -a -A "$failure_lines_shown" '\[FAIL\]' "$directory/log") && failure_reports+=$reports$'\n'
  rm -r "$directory"
  [ -n "$line" ] || fail "$name ended without a summary"

  total=$(number_of Total "$line")
  [ "$total" -gt 0 ] || fail "$name has no test for: $*"
  failures=$(number_of Failed "$line")
  errors=$(number_of Errors "$line")
  skips=$(number_of Skipped "$line")
  # xunit ends with 1 after a failed test. Any other code means that the program itself broke.
  if [ "$code" -gt 1 ] || { [ "$code" = 1 ] && [ $((failures + errors)) = 0 ]; }; then
    say "$name ended with the exit code $code"
    errors=$((errors + 1))
  fi
  passed=$((passed + total - failures - skips))
  failed=$((failed + failures + errors))
  skipped=$((skipped + skips))
  all_results+=$last_results$'\n'
}

# run_functional_tests [XUNIT_OPTION …]: a failed test runs a second time only if the list of repeatable tests allows it.
run_functional_tests() {
  local name=Coreutil.FunctionalTests test failures passes
  run_tests "$name" "$@"
  while read -r -u 3 test _; do
    failures=$(count_results Fail "$name.$test")
    [ "$failures" -gt 0 ] || continue
    passes=$(count_results Pass "$name.$test")
    say "$test failed. It runs again, because $repeatable_tests names it"
    if passes_alone "$name" "$name.$test" $((passes + failures)); then
      say "$test passed only in its second run"
      passed=$((passed + failures))
      failed=$((failed - failures))
    fi
  done 3< <(list_entries "$repeatable_tests")
}

# passes_alone ASSEMBLY TEST ROWS: succeeds if that many rows pass, so a skip cannot replace a failure. The run has its own totals.
passes_alone() {
  local passed=0 failed=0 skipped=0 skip_reasons=''
  run_tests "$1" -method "$2"
  [ "$failed" = 0 ] && [ "$passed" = "$3" ]
}

# run_named_tests ASSEMBLY NAMES: runs the tests with these full names, one in each line.
run_named_tests() {
  local filters=() test
  [ -n "$2" ] || return 0
  while read -r test; do
    filters+=(-method "$test")
  done <<<"$2"
  run_tests "$1" "${filters[@]}"
}

begin_phases() {
  phases=$(mktemp)
  trap 'rm -f "$phases"' EXIT
}

# phase NAME COMMAND …: runs a command, and adds its duration to the file $phases. A variable would miss the phases in the background.
phase() {
  local name=$1 begun=$SECONDS
  shift
  "$@"
  printf '%7d s  %s\n' $((SECONDS - begun)) "$name" >>"${phases:?}"
}

# print_durations FILE: also writes the seconds of each test to this file in $out.
print_durations() {
  mkdir -p "${out:?}"
  echo "Slowest test classes (the sum of their fixture and tests, which run beside others):"
  LC_ALL=C awk 'NF { seconds[$3] += $2 } END { for (class in seconds) printf "%7d s  %s\n", seconds[class], class }' <<<"$all_results" |
    sort -rn | sed -n "1,${slowest_classes_shown}p"
  LC_ALL=C sort -k 2,2 -rn <<<"$all_results" | sed '/^$/d' >"$out/$1"
  echo "Phases:"
  cat "$phases"
  printf '%7d s  in all\n' "$SECONDS"
}

# Prints each different line once, behind its count.
count_lines() { sed '/^$/d' | sort | uniq -c | sort -rn; }

# In CI a skip counts as a failure unless the list has its reason, because a missing peer would otherwise switch tests off unnoticed.
fail_unlisted_skips() {
  local allowed unlisted count
  allowed=$(grep -F -f <(list_entries "$allowed_skips") <<<"$skip_reasons") || true
  unlisted=$(grep -v -F -f <(list_entries "$allowed_skips") <<<"$skip_reasons") || true
  count=$((skipped - $(grep -c . <<<"$allowed" || true)))
  [ "$count" -gt 0 ] || return 0
  failure_reports+="CI may not skip tests for these reasons, because $allowed_skips lacks them:"$'\n'$(count_lines <<<"$unlisted")$'\n'
  skip_reasons=$allowed
  skipped=$((skipped - count))
  failed=$((failed + count))
}

summary() {
  if [ "${CI:-}" = true ]; then
    fail_unlisted_skips
  fi
  if [ "$skipped" != 0 ]; then
    echo "Skipped:"
    count_lines <<<"$skip_reasons"
  fi
  if [ "$failed" != 0 ]; then
    printf 'Failures:\n%s' "$failure_reports"
  fi
  echo "$passed passed, $failed failed, $skipped skipped"
  [ "$failed" = 0 ]
}

# The summary of a verb that exists for one check. If every test was skipped, the verb has checked nothing.
long_summary() {
  summary
  [ "$passed" -gt 0 ] || fail "every test was skipped, so nothing was checked"
}
