# shellcheck shell=bash
# Provides the programs that Debian does not have, from conda-forge. build.sh reads this file after debian.sh, and provides say.

# from_conda NAME PACKAGE …: installs the packages in $cache/NAME. It names the reason and returns 1 if that fails.
from_conda() {
  local directory=${cache:?}/$1 log
  shift
  if is_cached "$directory" "$*"; then
    return 0
  fi
  if ! command -v micromamba >/dev/null; then
    say "cannot make $directory: this needs micromamba"
    return 1
  fi
  say "making $directory"
  log=$(mktemp)
  rm -rf "$directory.new"
  # Programs in Go do not know their directory, and Python and .NET find their own, so they can be moved.
  if ! micromamba create --yes --quiet --prefix "$directory.new" --override-channels --channel conda-forge "$@" >"$log" 2>&1; then
    say "cannot make $directory: $(tail -n 1 "$log")"
    rm "$log"
    return 1
  fi
  rm "$log"
  keep "$directory" "$*"
}
