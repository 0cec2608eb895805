#!/usr/bin/env bash
# sign.sh DIRECTORY KEY: writes SHA256SUMS with the checksums of a release's files, and its signature SHA256SUMS.sig.
# After a failure the directory is as it was.
set -euo pipefail
export LC_ALL=C

fail() {
  echo "sign.sh: $*" >&2
  exit 1
}

[ $# = 2 ] || fail "usage: sign.sh DIRECTORY KEY, where KEY is a private key of ssh, or the public one of a key in ssh-agent"
[ -f "$1/install.sh" ] || fail "$1 has no install.sh: name the directory that './build.sh package' has written"
key=$(realpath -m "$2")
cd "$1"
trap 'rm -f SHA256SUMS.new SHA256SUMS.new.sig' EXIT
rm -f SHA256SUMS.new.sig

files=(install.sh)
for file in coreutil[-_]* fleetctl-*; do
  [[ -f $file && $file != *.sha256 ]] || continue
  [ ! -f "$file.sha256" ] || sha256sum --quiet --check "$file.sha256" || fail "$file has changed since its build: build it again"
  files+=("$file")
done
sha256sum "${files[@]}" >SHA256SUMS.new

# The namespace keeps a signature that the same key has made for another purpose, such as a commit, from passing for a release.
ssh-keygen -q -Y sign -n coreutil-release -f "$key" SHA256SUMS.new || fail "cannot sign with $2, so nothing was changed"
chmod 644 SHA256SUMS.new SHA256SUMS.new.sig
mv SHA256SUMS.new.sig SHA256SUMS.sig
mv SHA256SUMS.new SHA256SUMS
echo "sign.sh: $1/SHA256SUMS lists ${#files[@]} files, and is signed" >&2
