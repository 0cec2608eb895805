#!/usr/bin/env bash
# sign.sh DIRECTORY KEY: writes SHA256SUMS with the checksums of a release's files, and its signature SHA256SUMS.sig.
# KEY is a private key of ssh, or the public one of a key that ssh-agent holds. After a failure the directory has neither file.
set -euo pipefail
export LC_ALL=C
key=$(realpath "$2")
cd "$1"
trap 'rm -f SHA256SUMS.new SHA256SUMS.new.sig' EXIT
rm -f SHA256SUMS SHA256SUMS.*

files=(install.sh)
for file in coreutil[-_]* fleetctl-*; do
  [[ ! -f $file || $file = *.sha256 ]] || files+=("$file")
done
sha256sum "${files[@]}" >SHA256SUMS.new

# The namespace keeps a signature that the same key has made for another purpose, such as a commit, from passing for a release.
ssh-keygen -q -Y sign -n coreutil-release -f "$key" SHA256SUMS.new
chmod 644 SHA256SUMS.new SHA256SUMS.new.sig
mv SHA256SUMS.new.sig SHA256SUMS.sig
mv SHA256SUMS.new SHA256SUMS
