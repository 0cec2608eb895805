#!/bin/sh
# prepare.sh RELEASE [DISCOVERY_URL]: writes the files for three new machines to out/, beside this script.
# The templates end in .in, because Flatcar's box would apply a config.ign or user-data beside the Vagrantfile as it is.
set -eu

usage() {
  echo "usage: prepare.sh RELEASE [DISCOVERY_URL]; './build.sh package' makes RELEASE, and 'coreutil discovery' the URL" >&2
  exit 2
}

# macOS has only shasum.
checksum() {
  if command -v sha512sum >/dev/null; then sha512sum; else shasum -a 512; fi | cut -d' ' -f1
}

case $# in
  1) choose_members='/^ *discovery:/d' ;;
  2)
    printf '%s' "$2" | grep -Eqx 'https?://[A-Za-z0-9._:/-]+' || usage
    choose_members="/^ *initial-cluster:/d; s#DISCOVERY_URL#$2#" ;;
  *) usage ;;
esac
[ -f "$1/install.sh" ] || usage
if ! ls "$1"/coreutil-*-x64.tar.gz >/dev/null 2>&1; then
  echo "prepare.sh: the machines need the package for x86-64, which $1 lacks: run './build.sh package --arch x86-64'" >&2
  exit 1
fi

here=$(dirname "$0")
out=$here/out
umask 022
rm -rf "$out"
mkdir -p "$out/share"
cp "$1"/install.sh "$1"/coreutil-*-x64.tar.gz* "$out/share/"
cp -R "$here/provision.sh" "$here/../web-app" "$here/../workshop" "$out/share/"
sed "$choose_members" "$here/user-data.in" >"$out/share/user-data"
chmod -R a+rX "$out/share"
# Without the variable, the tar of macOS adds files named ._*, which confd would read as its own.
COPYFILE_DISABLE=1 tar -C "$out" -cf "$out/share.tar" share
rm -r "$out/share"
sed "s/sha512-0*/sha512-$(checksum <"$out/share.tar")/" "$here/config.ign.in" >"$out/config.ign"
echo "wrote $out/share.tar and $out/config.ign"
