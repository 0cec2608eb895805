# shellcheck shell=bash
# The verbs record and upgrade (tests/releases/README.md). build.sh reads this file, and provides its functions.

# Keeps the lists of this commit's flags, routes, fields and metrics, and data that it has written.
record() {
  local release
  release=tests/releases/$(<VERSION)
  [ ! -e "$release" ] || fail "$release is already recorded; a new release needs a new number in VERSION"
  rm -rf "${out:?}/interface"
  run_matching_tests system '\.Releases\.'
  with_peers scripts/record-data.sh "$out/coreutil" "$out/interface/data.tar.gz"
  git rev-parse HEAD >"$out/interface/commit"
  mkdir -p "$release"
  cp "$out"/interface/{*.txt,data.tar.gz,commit} "$release"
  say "wrote $release"
}

upgrade() {
  [ $# = 1 ] || fail "upgrade takes one version or commit; the releases are the directories in tests/releases"
  [ "$(id -u)" = 0 ] || fail "upgrade needs root, because it boots hosts with systemd"
  commit_of_release "$1" >/dev/null || exit 1
  begin_phases
  build
  prepare_system_tests "$1"
  run_tests Coreutil.FunctionalTests -class '*.Upgrades.*' -showLiveOutput
  long_summary
}

list_releases() { basename -a tests/releases/*/ | sort -V; }

# commit_of_release latest|VERSION|COMMIT: prints the full hash. It names the reason and returns 1 if this clone lacks the commit.
commit_of_release() {
  local name=$1
  if [ "$name" = latest ]; then
    name=$(list_releases | tail -n 1)
  fi
  if [ -f "tests/releases/$name/commit" ]; then
    name=$(<"tests/releases/$name/commit")
  fi
  git rev-parse --verify --quiet "$name^{commit}" && return 0
  say "this clone has no release or commit '$name'; if it is shallow: git fetch --unshallow"
  return 1
}

# provide_release latest|VERSION|COMMIT [unoptimized]: builds the release once, with its own build.sh. Without its commit the upgrades are
# skipped. The optimizer takes much of the time of a build, and only the benchmarks need it.
provide_release() {
  local commit directory
  commit=$(commit_of_release "$1") || return 0
  directory=${cache:?}/releases/$commit${2:+-$2}
  if [ ! -d "$directory/installed" ]; then
    say "making $directory"
    rm -rf "$directory"
    mkdir -p "$directory/source"
    git archive "$commit" | tar -x -C "$directory/source"
    env ${2:+Optimize=false} "$directory/source/build.sh" install "$directory/installing"
    mv "$directory/installing" "$directory/installed"
    rm -rf "$directory/source"
  fi
  export COREUTIL_UPGRADE_FROM=$directory/installed
}
