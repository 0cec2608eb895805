#!/bin/sh
# Prints the commit of this tree, or "unknown". `git archive` writes it into the file archived-commit.
root=$(dirname "$0")/..

# Without --git-dir, a tree that was unpacked inside another repository would get the commit of that one.
git --git-dir "$root/.git" rev-parse --verify --quiet HEAD 2>/dev/null ||
  grep -xE '[0-9a-f]+' "$root/packaging/archived-commit" ||
  echo unknown
