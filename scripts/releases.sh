# shellcheck shell=bash
# The verb record, and the last release, from which the upgrades start (tests/releases/README.md).
# build.sh reads this file, and provides its functions.

# Keeps the lists of this commit's flags, routes, fields and metrics, in place of the last ones, and data that it has written.
record() {
  local release
  release=tests/releases/$(<VERSION)
  [ ! -e "$release" ] || fail "$release is already recorded; a new release needs a new number in VERSION"
  rm -rf "${out:?}/interface"
  run_matching_tests system '\.Releases\.'
  with_peers scripts/record-data.sh "$out/coreutil" "$out/interface/data.tar.gz"
  git rev-parse HEAD >"$out/interface/commit"
  dotnet --version >"$out/interface/sdk"
  rm -f tests/releases/*/{answers.txt,declarations.txt,metrics.txt,sdk}
  mkdir -p "$release"
  cp "$out"/interface/{*.txt,data.tar.gz,commit,sdk} "$release"
  say "wrote $release"
}

# find_sdk VERSION: prints the directory of this .NET SDK. The lock files of a release fit no other one.
find_sdk() {
  if [ "$(dotnet --version)" = "$1" ]; then
    dirname "$(realpath "$(command -v dotnet)")"
    return
  fi
  from_conda "dotnet-$1" "dotnet-sdk=$1" || return 1
  echo "${cache:?}/dotnet-$1/lib/dotnet"
}

# provide_release [unoptimized]: builds the last release once, with its own build.sh. Without its commit or its SDK the upgrades are
# skipped. The optimizer takes much of the time of a build, and only the benchmarks need it.
provide_release() {
  local record commit directory sdk
  record=$(printf '%s\n' tests/releases/*/ | sort -V | tail -n 1)
  commit=$(<"$record/commit")
  if ! git rev-parse --verify --quiet "$commit^{commit}" >/dev/null; then
    say "this clone lacks the commit '$commit' of the last release; if it is shallow: git fetch --unshallow"
    return 0
  fi
  directory=${cache:?}/releases/$commit${1:+-$1}
  if [ ! -d "$directory/installed" ]; then
    sdk=$(find_sdk "$(<"$record/sdk")") || return 0
    say "making $directory"
    rm -rf "$directory"
    mkdir -p "$directory/source"
    git archive "$commit" | tar -x -C "$directory/source"
    env PATH="$sdk:$PATH" DOTNET_ROOT="$sdk" ${1:+Optimize=false} "$directory/source/build.sh" install "$directory/installing"
    mv "$directory/installing" "$directory/installed"
    rm -rf "$directory/source"
  fi
  export COREUTIL_UPGRADE_FROM=$directory/installed
}
