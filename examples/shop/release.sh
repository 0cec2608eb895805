#!/bin/sh
# release.sh VERSION UNIT...: packs app/ into a file of a web server, and writes its address and checksum into these units.
set -eu
directory=/var/www/html
url=http://10.0.0.1

archive=shop-$1.tar.gz
shift
if [ -e "$directory/$archive" ]; then
  echo "$directory/$archive exists, and a rollback may need it: choose another version" >&2
  exit 1
fi

tar -czf "$directory/$archive" -C "$(dirname "$0")/app" .
chmod 644 "$directory/$archive"
line="Fetch=$url/$archive sha256:$(sha256sum <"$directory/$archive" | cut -d ' ' -f 1)"
sed -i --follow-symlinks "s|^Fetch=.*|$line|" "$@"
echo "$line"
