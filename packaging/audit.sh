#!/usr/bin/env bash
# audit.sh SBOM: looks up each library of an SBOM in the advisories of the OSV database. OSV_URL names a mirror of its API.
# It exits with 1 if a newer version fixes an advisory, with 2 if it has no data for a library, and otherwise with 0.
set -euo pipefail
sbom=$1
url=${OSV_URL:-https://api.osv.dev}
debian=Debian:13

fail_without_data() {
  echo "audit.sh: no data, so the libraries are NOT checked: $*" >&2
  exit 2
}

# query ECOSYSTEM NAME VERSION: prints a line for each advisory, with its ID and the version that fixes it, if there is one.
query() {
  local token='' request answer
  while true; do
    request=$(jq -n --arg ecosystem "$1" --arg name "$2" --arg version "$3" --arg token "$token" \
      '{ package: { $ecosystem, $name }, $version } + if $token == "" then {} else { page_token: $token } end')
    answer=$(curl -fsS --connect-timeout 30 --max-time 120 -H 'Content-Type: application/json' -d "$request" "$url/v1/query") ||
      fail_without_data "$url does not answer for $2: check the network, or set OSV_URL"
    token=$(jq -ner 'input | objects | .next_page_token // ""' <<<"$answer") ||
      fail_without_data "$url does not answer with the JSON of OSV's API"
    jq -r --arg ecosystem "$1" --arg name "$2" '.vulns[]?
      | [.affected[]? | select(.package.ecosystem == $ecosystem and .package.name == $name) | .ranges[]?.events[].fixed // empty] as $fixes
      | "\(.id) \($fixes | join(", "))"' <<<"$answer" || fail_without_data "$url does not answer with the JSON of OSV's API"
    [ -n "$token" ] || return 0
  done
}

# require_data ECOSYSTEM NAME VERSION: an empty answer can also mean an empty database, so this asks for a version with known faults.
require_data() {
  local found
  found=$(query "$@") || exit
  [ -n "$found" ] || fail_without_data "$url knows no advisory for $2 $3, so it lacks those of $1"
}

# Prints ECOSYSTEM NAME VERSION for each library. Only the C libraries have a package URL.
list_libraries() {
  jq -er --arg debian "$debian" '.components[]
    | (if .purl == null then "NuGet" elif .purl | startswith("pkg:deb/debian/") then $debian else "unknown" end) as $ecosystem
    | "\($ecosystem) \(.name) \(.version)"' "$sbom"
}

libraries=$(list_libraries) || fail_without_data "$sbom is no SBOM of coreutil: name a file coreutil-VERSION.cdx.json"
require_data NuGet Newtonsoft.Json 12.0.1
require_data "$debian" openssl 3.0.0-1

checked=0 fixable=0 unfixed=0
while read -r ecosystem name version; do
  [ "$ecosystem" != unknown ] || fail_without_data "$name is not from Debian: build with the libraries of Debian 13"
  found=$(query "$ecosystem" "$name" "$version") || exit
  checked=$((checked + 1))
  while read -r id fixes; do
    if [ -n "$fixes" ]; then
      echo "$name $version: $id is fixed in $fixes"
      fixable=$((fixable + 1))
    elif [ -n "$id" ]; then
      echo "$name $version: $id has no fix yet"
      unfixed=$((unfixed + 1))
    fi
  done <<<"$found"
done <<<"$libraries"

echo "$checked libraries checked. Advisories with a fix: $fixable. Without one: $unfixed."
if [ "$fixable" != 0 ]; then
  echo "audit.sh: update these libraries: packages in Directory.Packages.props, the runtime with the SDK, and C libraries by a build" >&2
  exit 1
fi
