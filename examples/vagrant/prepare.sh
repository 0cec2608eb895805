#!/bin/sh
# prepare.sh RELEASE DISCOVERY_URL: writes the files for three new machines to out/, beside this script.
set -eu
if [ $# != 2 ] || [ ! -f "$1/install.sh" ] || ! printf '%s' "$2" | grep -Eqx 'https?://[A-Za-z0-9._:/-]+'; then
  echo "usage: prepare.sh RELEASE DISCOVERY_URL; './build.sh package' makes RELEASE, and 'coreutil discovery' the URL" >&2
  exit 2
fi
here=$(dirname "$0")
out=$here/out
umask 022
rm -rf "$out"
mkdir -p "$out/share"
cp -R "$1"/install.sh "$1"/coreutil-*-x64.tar.gz* "$here/provision.sh" "$here/../web-app" "$here/../workshop" "$out/share/"
sed "/discovery:/s#DISCOVERY_URL#$2#" "$here/user-data" >"$out/share/user-data"
tar -C "$out" --owner=0 --group=0 --mode=a+rX -cf "$out/share.tar" share
rm -r "$out/share"
sed "s/sha512-0*/sha512-$(sha512sum <"$out/share.tar" | cut -d' ' -f1)/" "$here/config.ign" >"$out/config.ign"
echo "wrote $out/share.tar and $out/config.ign"
