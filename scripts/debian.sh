# shellcheck shell=bash
# Provides other releases and architectures of Debian in the cache directory: root directories, and packages that are only unpacked.
# build.sh reads this file, and provides say and with_peers. A function that returns 1 has named the reason.

cache=${XDG_CACHE_HOME:-$HOME/.cache}/coreutil

# A line of the file "versions", which lists the packages of an unpacked directory.
# shellcheck disable=SC2016 # dpkg replaces the names.
version_format='${Package} ${source:Package} ${source:Version}\n'

# Prints the name of this machine's distribution, such as "Ubuntu".
distribution() { sed -n 's/^NAME=//p' /etc/os-release 2>/dev/null | tr -d \" | grep . || echo "an unknown Linux"; }

is_debian() { [[ $(distribution) = Debian* ]]; }

# It only warns, because the sources of another distribution can include a mirror of Debian.
warn_unless_debian() {
  is_debian || say "warning: this is $(distribution), and the build takes packages from Debian. Unless apt-get has a source of Debian:
  - build and run need none of them, and check and test skip the comparisons with upstream etcd;
  - publish and package link this machine's OpenSSL, and cannot build for the other architecture;
  - test-system and the long tests get no hosts with systemd.
For all of it, use a virtual machine with Debian 12 or 13."
}

# Prints the next step for a build that got no packages of Debian.
mirror_advice() {
  if is_debian; then
    echo "try again when Debian's mirrors answer"
  else
    echo "this is $(distribution), so use a virtual machine with Debian 12 or 13"
  fi
}

# is_cached DIRECTORY RECIPE: succeeds if the directory is complete, and was made from this recipe.
is_cached() { [ -d "$1" ] && [ "$(cat "$1.packages" 2>/dev/null)" = "$2" ]; }

# keep DIRECTORY RECIPE: replaces the directory by DIRECTORY.new. The recipe is written last, so an interrupted run starts again.
keep() {
  rm -f "$1.packages"
  rm -rf --one-file-system "$1"
  mv "$1.new" "$1"
  echo "$2" >"$1.packages"
}

# cached_apt STATE COMMAND ARGUMENT …: runs apt-get or apt-cache with its lists in STATE. This needs no root, and changes nothing else.
cached_apt() {
  local state=$1
  local options=(
    -c "$state/apt.conf" -o "Dir::State::Lists=$state/lists" -o "Dir::Cache=$state/cache" -o "Debug::NoLocking=true"
    -o "APT::Sandbox::User=$(id -un)" -o "Acquire::Languages=none" -o "Acquire::GzipIndexes=false" -o "Dir::Cache::pkgcache=pkgcache.bin"
    -o "Dir::State::extended_states=$state/extended_states"
  )
  mkdir -p "$state"/{lists/partial,cache}
  # The hooks of this machine would start services, such as PackageKit.
  printf '#clear APT::Update::%s;\n' Pre-Invoke Post-Invoke Post-Invoke-Success >"$state/apt.conf"
  flock "$state" "$2" -q "${options[@]}" "${@:3}"
}

# host_apt ARGUMENT …: runs apt-get on the sources of this machine.
host_apt() { cached_apt "$cache/apt/host" apt-get "$@"; }

# other_apt SUITE ARCHITECTURE COMMAND ARGUMENT …: runs apt-get or apt-cache on a release of Debian.
# The suite RELEASE-security stands for that release with all its updates.
other_apt() {
  local state=$cache/apt/$1-$2 sources
  local options=(
    -o "Dir::Etc::SourceList=$state/sources.list" -o "Dir::Etc::SourceParts=$state/none" -o "Dir::State::Status=/dev/null"
    -o "APT::Architecture=$2" -o "APT::Architectures=$2"
  )
  sources=$(list_sources "$1") || return 1
  mkdir -p "$state/none"
  echo "$sources" >"$state/sources.list"
  cached_apt "$state" "$3" "${options[@]}" "${@:4}"
}

# list_sources SUITE
list_sources() {
  local release=${1%-security} entry='deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]' mirror security
  mirror=$(debian_mirror) || return 1
  echo "$entry $mirror $release main"
  if [ "$1" != "$release" ]; then
    security=$(listed_mirror Debian-Security) || security=${mirror%/}-security
    echo "$entry $mirror $release-updates main"
    echo "$entry $security $1 main"
  fi
}

# newest_versions SUITE ARCHITECTURE PACKAGE …: prints PACKAGE=VERSION for each one.
newest_versions() {
  local log
  # Without the option, apt-get keeps the old lists of a mirror that does not answer, and reports success.
  if ! log=$(other_apt "$1" "$2" apt-get update --error-on=any 2>&1); then
    say "cannot read Debian's list of packages for $1: $(grep -m 1 '^E:' <<<"$log" || tail -n 1 <<<"$log")"
    return 1
  fi
  other_apt "$1" "$2" apt-cache show --no-all-versions "${@:3}" |
    awk '$1 == "Package:" { name = $2 } $1 == "Version:" { print name "=" $2 }'
}

# Prints the address from which this machine takes Debian's packages. apt knows the label of a source only after an update.
debian_mirror() {
  listed_mirror Debian && return 0
  host_apt update >&2
  listed_mirror Debian && return 0
  echo "apt-get reaches no mirror of Debian: $(mirror_advice)" >&2
  return 1
}

# shellcheck disable=SC2016 # apt-get replaces the name.
listed_mirror() { host_apt indextargets --format '$(REPO_URI)' "Label: $1" | sed -n 1p | grep .; }

# make_root NAME SUITE PACKAGE,…: installs a minimal Debian with these packages in $cache/NAME. This takes about two minutes.
make_root() {
  local directory=$cache/$1 suite=$2 packages=$3 log
  if is_cached "$directory" "$packages"; then
    return 0
  fi
  if [ "$(id -u)" != 0 ]; then
    say "cannot make $directory: this needs root"
    return 1
  fi
  say "making $directory"
  log=$(mktemp)
  rm -rf "$directory.new"
  mkdir -p "$cache"
  if ! with_peers debootstrap --variant=minbase --include="$packages" "$suite" "$directory.new" "$(debian_mirror)" >"$log" 2>&1; then
    say "cannot make $directory: debootstrap failed: $(tail -n 1 "$log")"
    rm "$log"
    return 1
  fi
  rm "$log"
  # Tests start these services when they need them.
  rm -f "$directory.new"/etc/systemd/system/*.wants/{containerd,docker,docker-registry,nginx,podman*}.*
  keep "$directory" "$packages"
}

# make_layer NAME ROOT SUITE PACKAGE …: installs packages on an overlay of $cache/ROOT, and keeps its upper directory as $cache/NAME.
make_layer() {
  local directory=$cache/$1 lower=$cache/$2 suite=$3 recipe work
  shift 3
  if [ "$(id -u)" != 0 ] || [ ! -d "$lower" ]; then
    say "cannot make $directory: this needs root and $lower"
    return 1
  fi
  # A layer fits only the versions of the packages below it.
  recipe="$* $(sha256sum <"$lower/var/lib/dpkg/status")"
  if is_cached "$directory" "$recipe"; then
    return 0
  fi
  say "making $directory"
  rm -rf "$directory.new"
  mkdir -p "$directory.new"
  work=$(mktemp -d "$directory.XXXXXX")
  if ! install_layer "$directory.new" "$lower" "$work" "$suite" "$@" >"$work/log" 2>&1; then
    say "cannot make $directory: $(tail -n 1 "$work/log")"
    rm -r "$work"
    return 1
  fi
  rm -r "$work"
  keep "$directory" "$recipe"
}

# install_layer UPPER LOWER WORK SUITE PACKAGE …
install_layer() (
  local upper=$1 lower=$2 work=$3 suite=$4 architecture
  shift 4
  umask 022
  architecture=$(dpkg --print-architecture)
  mkdir -p "$work"/{overlay,root,packages/partial} "$upper"/{usr/sbin,etc/postgresql-common/createcluster.d}
  other_apt "$suite" "$architecture" apt-get update || return 1
  other_apt "$suite" "$architecture" apt-get install -y --download-only --no-install-recommends \
    -o "Dir::State::Status=$lower/var/lib/dpkg/status" -o "Dir::Cache::Archives=$work/packages" "$@" || return 1

  # No package may start a service on this machine, and PostgreSQL gets no database that each host would start at its boot.
  install /dev/stdin "$upper/usr/sbin/policy-rc.d" <<<$'#!/bin/sh\nexit 101'
  echo "create_main_cluster = false" >"$upper/etc/postgresql-common/createcluster.d/coreutil.conf"
  unshare --mount --propagation private bash -e <<SCRIPT
mount -t overlay overlay -o "lowerdir=$lower,upperdir=$upper,workdir=$work/overlay" "$work/root"
mount --bind "$work/packages" "$work/root/mnt"
mount -t proc proc "$work/root/proc"
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
# dpkg unpacks in the order of the names, which a Pre-Depends can forbid. The second step still checks all dependencies.
chroot "$work/root" sh -c 'dpkg --force-unsafe-io --force-depends --unpack /mnt/*.deb && dpkg --configure --pending' </dev/null
SCRIPT
)

# unpack_packages NAME SUITE ARCHITECTURE PACKAGE …: unpacks these packages, without the ones that they depend on, in $cache/NAME.
unpack_packages() { unpack "$1" "${*:2}" download_packages "${@:2}"; }

# download_packages DIRECTORY SUITE ARCHITECTURE PACKAGE …
download_packages() {
  other_apt "$2" "$3" apt-get update && (cd "$1" && other_apt "$2" "$3" apt-get download "${@:4}")
}

# unpack_for_host NAME PACKAGE …: unpacks in $cache/NAME all that an installation of these packages would add to this machine.
unpack_for_host() {
  # The result fits only the packages that are installed at the moment.
  unpack "$1" "${*:2} $(sha256sum /var/lib/dpkg/status 2>/dev/null)" download_for_host "${@:2}"
}

# download_for_host DIRECTORY PACKAGE …
download_for_host() {
  local patterns
  # Unlike a name, a pattern does not fail the whole download if the distribution lacks one package.
  mapfile -t patterns < <(printf '?exact-name(%s)\n' "${@:2}")
  mkdir "$1/partial"
  # A source that fails matters only if it has one of the packages.
  host_apt update || true
  host_apt install -y --download-only --no-install-recommends -o "Dir::Cache::Archives=$1" "${patterns[@]}" || return 1
  if ! compgen -G "$1/*.deb" >/dev/null; then
    echo "the sources of apt-get cannot be reached, or have none of: ${*:2}"
    return 1
  fi
}

# unpack NAME RECIPE DOWNLOAD ARGUMENT …: unpacks in $cache/NAME what `DOWNLOAD DIRECTORY ARGUMENT …` brings.
# No script of a package runs.
unpack() {
  local directory=$cache/$1 recipe=$2 downloads
  if is_cached "$directory" "$recipe"; then
    return 0
  fi
  if ! command -v apt-get >/dev/null; then
    say "cannot make $directory: this needs Debian's apt-get"
    return 1
  fi
  say "making $directory"
  downloads=$(mktemp -d)
  if ! { "$3" "$downloads" "${@:4}" && extract_packages "$downloads" "$directory.new"; } >"$downloads/log" 2>&1; then
    say "cannot make $directory: $(tail -n 1 "$downloads/log")"
    rm -r "$downloads"
    return 1
  fi
  rm -r "$downloads"
  keep "$directory" "$recipe"
}

# extract_packages FROM TO
extract_packages() {
  local file
  rm -rf "$2"
  mkdir -p "$2"
  for file in "$1"/*.deb; do
    dpkg-deb --extract "$file" "$2" || return 1
    dpkg-deb --show --showformat="$version_format" "$file" >>"$2/versions"
  done
}
