#!/usr/bin/env bash
# Plays a test program of xunit. Each line of ASSEMBLY.plan has the name of a test, and its result for each run: Pass, Fail, Skip or Crash.
# Only -method with a full name, -class with a folder, and the traits select tests.
# A test has the trait Suite=WORD if its name contains the word.
set -euo pipefail
assembly=${0##*/}
selected=' ' trait='' excluded='^$' folders='' excluded_folders='^$' is_listing=false colour_reset=$'\e[0m'
while [ $# -gt 0 ]; do
  case $1 in
    -list) is_listing=true ;;
    -noColor) colour_reset='' ;;
    -trait) trait=${2#Suite=} ;;
    -trait-) excluded=${2#Suite=} ;;
    -class) [[ $2 = \** ]] || folders+="${folders:+|}^${2%.\*}[.]" ;;
    -class-) excluded_folders+="|^${2%.\*}[.]" ;;
    -result-xml) report=$2 ;;
    -method) [[ $2 = \** ]] || selected+="$2 " ;;
  esac
  shift
done

declare -A counts=([Pass]=0 [Fail]=0 [Skip]=0 [Crash]=0)
while read -r -a plan; do
  test=${plan[0]}
  [[ $selected = ' ' || $selected = *" $test "* ]] || continue
  [[ $test =~ $trait && ! $test =~ $excluded ]] || continue
  [[ $test =~ $folders && ! $test =~ $excluded_folders ]] || continue
  if $is_listing; then
    echo "$test"
    continue
  fi
  echo "$test" >>calls
  result=${plan[$(grep -cxF "$test" calls)]}
  counts[$result]=$((counts[$result] + 1))
  [ "$result" != Fail ] || printf '    %s [FAIL]\n      its plan says so\n' "$test"
  printf '<test name="%s" result="%s" time="2.5" time-rtf="0" type="%s" method="%s">' \
    "$test" "$result" "${test%.*}" "${test##*.}" >>"$report"
  [ "$result" != Skip ] || printf '<reason>%s lacks a peer</reason>' "${test##*.}" >>"$report"
  printf '</test>' >>"$report"
done <"$assembly.plan"
! $is_listing || exit 0

total=$((counts[Pass] + counts[Fail] + counts[Skip] + counts[Crash]))
echo "   $assembly  Total: $total, Errors: 0, Failed: ${counts[Fail]}, Skipped: ${counts[Skip]}, Not Run: 0, Time: 1s"
printf %s "$colour_reset"
[ "${counts[Crash]}" = 0 ] || exit 134
[ "${counts[Fail]}" = 0 ]
