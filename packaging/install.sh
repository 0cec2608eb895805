#!/bin/sh
# Installs coreutil from the archive that `./build.sh package` or `./build.sh release` makes.
set -eu
umask 022

usage() {
  cat <<'TEXT'
usage: install.sh SOURCE [--public-key FILE] [--sha256 SUM] [--without-etcd] [--root DIR [--arch NAME]]
       install.sh --uninstall [--purge] [--root DIR]

SOURCE is the .tar.gz of coreutil, a directory with it, or the URL of either.
End the URL of a directory with a slash. It needs the list SHA256SUMS.
Of several versions in a directory, the highest one is installed.
The files go to /usr, or to /opt if /usr is read-only. They replace any other
installation of coreutil, also one in a system extension.

  --public-key FILE
                  install only what this key of ssh has signed (needs ssh-keygen)
  --sha256 SUM    the archive's checksum (default: read from SOURCE.sha256)
  --without-etcd  leave out etcd, etcdctl and etcdctl3, for a host with another etcd
  --root DIR      work below DIR, and touch no service
  --arch NAME     x86-64 or arm64, if DIR is for another kind of machine
  --uninstall     stop the services and remove the programs; the data stays
  --purge         also delete the cluster's keys, and their copies in /var/backups/coreutil
TEXT
}

# A URL may have a login, which must not reach a log.
fail() { printf '%s\n' "install.sh: $*" | sed 's#://[^/ ]*@#://#g' >&2; exit 1; }
exists() { [ -e "$1" ] || [ -L "$1" ]; }

reload() {
  if [ -n "$root" ] || [ ! -d /run/systemd/system ]; then return 0; fi
  [ -z "$extension" ] || systemd-sysext refresh
  systemctl daemon-reload
}

# sync_names: waits until the names of the files on standard input are on the disk, or their removal. It syncs each directory above them
# once, because a sync of the file system would wait for the writes of all programs.
sync_names() {
  sed -n -e :up -e 's|/[^/]*$||p' -e 't up' | sort -u | {
    set -- "$root/"
    while IFS= read -r directory; do [ ! -d "$root/$directory" ] || set -- "$@" "$root/$directory"; done
    sync "$@"
  }
}

# write_list: replaces the list by standard input in one step, because a power cut must not leave it empty.
write_list() { cat >"$list.coreutil-new" && sync "$list.coreutil-new" && mv -f "$list.coreutil-new" "$list" && sync "${list%/*}"; }

# remove_all: removes the files that standard input names.
remove_all() { while IFS= read -r file; do rm -f "$root/$file"; done; }

# A redirect may lead to http only from http, which a key or a checksum must protect anyway.
download() {
  case $source in http:*) redirects='=http,https' ;; *) redirects='=https' ;; esac
  curl -fL --proto-redir "$redirects" --connect-timeout 30 --speed-time 60 --speed-limit 1000 --max-filesize 500000000 "$@"
}

# Sets the names of the architecture for which the files are installed.
choose_architecture() {
  [ -z "$architecture" ] || [ -n "$root" ] || fail "--arch needs --root, because this machine runs only its own architecture"
  case ${architecture:=$(uname -m)} in
    x86_64 | x86-64) architecture=x86-64 runtime=linux-x64 ;;
    aarch64 | arm64) architecture=arm64 runtime=linux-arm64 ;;
    *) fail "coreutil runs on x86-64 and arm64, not on $architecture" ;;
  esac
}

# check_architecture PROGRAM: reads the field e_machine of the ELF header, because an archive can have any name.
check_architecture() {
  case $(od -An -tx1 -j18 -N1 "$1" 2>/dev/null) in
    *3e) built_for=x86-64 ;;
    *b7) built_for=arm64 ;;
    *) fail "$source is not an archive of coreutil" ;;
  esac
  [ "$built_for" != "$architecture" ] || return 0
  advice="use coreutil-VERSION-$runtime.tar.gz, which './build.sh package --arch $architecture' makes"
  fail "$source is for $built_for, but this machine is $architecture: $advice${root:+, or give --arch $built_for}"
}

is_url() { case $1 in http://* | https://*) ;; *) return 1 ;; esac; }

# copy FROM TO [OPTION]: copies a file or a URL. The option is for curl.
copy() { if is_url "$1"; then download "${3:--sS}" -o "$2" "$1"; else cp "$1" "$2"; fi; }

# Succeeds if the source has a checksum of its own: in --sha256, or in the file beside it.
has_own_checksum() { [ -n "$sum" ] || download -s "$source.sha256" | grep -aqE '^[0-9a-f]{64}( |$)'; }

# Succeeds if the source is the directory of a release, and not an archive. The URL of an archive may end with a slash too.
is_directory() {
  is_url "$source" || { [ -d "$source" ]; return; }
  case $source in
    */) [ -n "$public_key" ] || ! has_own_checksum ;;
    *.tar.gz) return 1 ;;
    *) [ -n "$public_key" ] ;;
  esac
}

# verify_list DIRECTORY: ends the script unless one of the public keys has signed the list in $work.
verify_list() {
  command -v ssh-keygen >/dev/null || fail "--public-key needs ssh-keygen: install OpenSSH's client"
  [ -f "$public_key" ] || [ -p "$public_key" ] || fail "cannot read the public key $public_key"
  # An editor may have added a byte order mark, CRLF or the zeros of UTF-16.
  tr -d '\000\r' <"$public_key" | LC_ALL=C sed 's/#.*//' | LC_ALL=C grep -aoE '(ssh|ecdsa|sk)-[-a-z0-9@.]+ +AAAA[A-Za-z0-9+/=]+' |
    sed 's/^/coreutil /' >"$work/signers"
  [ -s "$work/signers" ] || fail "$public_key has no public key of ssh: name a file with a line such as 'ssh-ed25519 AAAA...'"
  copy "$1/SHA256SUMS.sig" "$work/list.sig" ||
    fail "cannot read $1/SHA256SUMS.sig: the release is unsigned or incomplete, so ask its publisher"
  grep -q 'BEGIN SSH SIGNATURE' "$work/list.sig" || fail "$1/SHA256SUMS.sig is no signature: $not_the_file"
  ssh-keygen -Y verify -f "$work/signers" -I coreutil -n coreutil-release -s "$work/list.sig" <"$work/list" >"$work/said" 2>&1 ||
    fail "$public_key has not signed $1/SHA256SUMS: it is another key, or the list has changed. Install nothing until you know which.
ssh-keygen says: $(cat "$work/said")"
}

# Takes the archive's checksum from the release's list, and for a directory also its name.
choose_from_list() {
  not_the_file='check the URL, and that the server sends the files unchanged'
  is_url "$source" || [ -e "$source" ] || fail "$source does not exist: name a file, a directory, or a URL that begins with https://"
  if is_directory; then directory=${source%/} name=''; else directory=$(dirname "$source") name=${source##*/}; fi
  copy "$directory/SHA256SUMS" "$work/list" || fail "cannot read $directory/SHA256SUMS: check that this is the place of a signed release"
  grep -aqE '^[0-9a-f]{64} ' "$work/list" || fail "$directory/SHA256SUMS is no list of checksums: $not_the_file"
  [ -z "$public_key" ] || verify_list "$directory"
  [ -n "$name" ] || name=$(grep -aoE " coreutil-[0-9.]+-$runtime\.tar\.gz\$" "$work/list" | cut -c 2- | sort -V | tail -n 1)
  listed=$(name=$name awk '$2 == ENVIRON["name"] && NF == 2 { print $1; exit }' "$work/list")
  [ -n "$listed" ] || fail "$directory/SHA256SUMS does not list ${name:-an archive for $architecture}: name a whole release"
  [ "${sum:-$listed}" = "$listed" ] || fail "$directory/SHA256SUMS has the checksum $listed for $name, and not that of --sha256"
  source=$directory/$name sum=$listed
}

choose_from_directory() {
  set -- "$source"/coreutil-*-"$runtime".tar.gz
  [ -f "$1" ] || set -- "$source"/coreutil-*.tar.gz
  [ -f "$1" ] || fail "$source has no coreutil-*-$runtime.tar.gz: name the file"
  source=$1
  if [ $# -gt 1 ]; then source=$(printf '%s\n' "$@" | sort -V | tail -n 1); fi
}

# Copies the archive to $work and verifies the copy. The original could change after the check.
fetch() {
  verb=read meter=-sS hint=''
  if is_url "$source"; then
    command -v curl >/dev/null || fail "a download needs curl"
    [ -n "$sum$public_key" ] || [ "${source%%:*}" = https ] ||
      fail "the network can change both the archive and its checksum with http: use https, or give --public-key or --sha256"
    verb=download source=$(printf %s "$source" | sed 's/ *$//; s/ /%20/g')
    [ ! -t 2 ] || meter=--progress-bar
  fi
  if [ -n "$public_key" ] || { is_url "$source" && is_directory; }; then
    choose_from_list
  elif [ -d "$source" ]; then
    choose_from_directory
  fi
  case $source in *.tar.gz) ;; http*://*) hint='. The URL of a directory needs a slash at its end, and no --sha256' ;; esac
  copy "$source" "$work/archive" $meter || fail "cannot $verb $source to $work: check both, or set TMPDIR$hint"
  [ -n "$sum" ] || copy "$source.sha256" "$work/sum" || fail "cannot $verb $source.sha256: give the checksum with --sha256$hint"
  [ -n "$sum" ] || read -r sum _ <"$work/sum" || [ -n "$sum" ] || fail "$source.sha256 is empty: give the checksum with --sha256"
  found=$(sha256sum <"$work/archive" | cut -d' ' -f1)
  [ "$found" = "$sum" ] ||
    fail "the checksum of $source is $found and not $sum: download it again, and install nothing if this repeats$hint"
  [ -z "$public_key" ] || echo "${source##*/} is signed by $public_key."
}

# An upgrade of the extension hides no further program, such as the coreos-cloudinit that Flatcar's own units call.
spare_foreign_names() {
  for link in "$tree/$prefix"/bin/*; do
    if exists "$root/usr/bin/${link##*/}" && ! exists "$root/$prefix/bin/${link##*/}"; then rm "$link"; fi
  done
}

# Arranges the files in $work/tree as they will be on the host, and lists them in $work/files.
unpack() {
  tree=$work/tree
  mkdir -p "$tree/$prefix"
  tar -C "$tree/$prefix" --strip-components=1 --no-same-owner -xzf "$work/archive" ||
    fail "cannot unpack $source in $work: if that is full, set TMPDIR"
  check_architecture "$tree/$prefix/bin/coreutil"
  # The recipes are for the computer that deploys them.
  rm -rf "$tree/$prefix/share/doc/coreutil/examples"
  if [ -n "$extension" ]; then spare_foreign_names; else rm -rf "$tree/$prefix/lib/extension-release.d"; fi
  $has_etcd || find "$tree" \( -name 'etcd*' -o -name '_etcd*' \) ! -name '*.md' -exec rm {} +
  if [ "$prefix" = opt ]; then
    mkdir -p "$tree/etc"
    mv "$tree/opt/lib/systemd" "$tree/etc/"
    find "$tree/etc" -type f -exec sed -i 's#/usr/bin/coreutil#/opt/bin/coreutil#' {} +
  fi
  if [ -z "$extension" ] && [ -f "$tree/$prefix/lib/coreutil/needrestart.conf" ]; then
    mkdir -p "$tree/etc/needrestart/conf.d"
    ln -s "/$prefix/lib/coreutil/needrestart.conf" "$tree/etc/needrestart/conf.d/coreutil.conf"
  fi
  (cd "$tree" && find . ! -type d | cut -c3- | sort) >"$work/files"
}

# Flatcar has its own etcdctl and coreos-cloudinit in /usr/bin, which comes before /opt/bin in PATH.
warn_of_hidden_names() {
  [ -z "$extension" ] || return 0
  sed -n "s#^$prefix/bin/##p" "$list" | while IFS= read -r name; do
    first=$(command -v "$name") || continue
    if [ "$(readlink -f "$first")" != "$(readlink -f "/$prefix/bin/$name")" ]; then
      echo "install.sh: warning: $name runs $first, another program: call /$prefix/bin/$name, or put /$prefix/bin first in PATH" >&2
    fi
  done
}

# is_ours FILE: succeeds if some way of installing coreutil has made the file, so that this one may replace it.
is_ours() {
  grep -qxF -- "$1" "$work/listed" && return 0
  # `coreutil setup` and `coreutil --install` keep no list. Their files have our name, lead to our program, or are copies of our units.
  case /$1/ in */coreutil/*) return 0 ;; esac
  case /$(readlink "$root/$1") in */coreutil) return 0 ;; esac
  case $1 in
    */systemd/system/*) grep -qsxF -- "$(grep '^Description=' "$tree/$1" || echo "$1")" "$root/$1" ;;
    *) return 1 ;;
  esac
}

# is_same_program FILE: an equal program stays, because the services would run a deleted one, which counts as outdated.
is_same_program() {
  [ "$1" = "$prefix/bin/coreutil" ] && [ ! -L "$root/$1" ] && [ -x "$root/$1" ] && cmp -s "$root/$1" "$root/$1.coreutil-new" 2>/dev/null
}

install_all() {
  [ -n "$source" ] || fail "the source is missing: name the .tar.gz, a directory with it, or its URL"
  if ! $has_etcd && grep -qs '/etcd.service$' "$list" && exists "$root/etc/systemd/system/multi-user.target.wants/etcd.service"; then
    fail "--without-etcd would remove the etcd that this machine uses: disable etcd.service first"
  fi
  choose_architecture
  work=$(mktemp -d)
  trap '[ ! -f "$work/files" ] || sed "s/\$/.coreutil-new/" "$work/files" | remove_all; rm -rf "$work"' EXIT
  trap 'exit 130' HUP INT TERM
  fetch
  unpack
  cat "$list" "$of_dpkg" 2>/dev/null | sed 's#^/##' >"$work/listed"
  while IFS= read -r file; do
    if exists "$root/$file" && ! is_ours "$file"; then
      case $file in *etcd*) advice='use --without-etcd' ;; *) advice='move it away' ;; esac
      fail "$root/$file exists and is not from this script: $advice, or remove the package that has it"
    fi
  done <"$work/files"

  # All files are on the disk before the first one is replaced. A full disk therefore leaves the old version intact.
  while IFS= read -r file; do
    [ -d "$root/${file%/*}" ] || mkdir -p "$root/${file%/*}"
    cp -Pf "$tree/$file" "$root/$file.coreutil-new" || fail "cannot write $root/$file: nothing was replaced"
  done <"$work/files"
  [ -n "$root" ] || "/$prefix/bin/coreutil.coreutil-new" --version >/dev/null || fail "the program does not run on this $(uname -m) machine: nothing was replaced"
  # The list names each file before that has its name, so a repeated run knows it.
  { [ ! -f "$list" ] || cat "$list"; cat "$work/files"; } | sort -u | write_list || fail "cannot write $list: nothing was replaced"
  set --
  while IFS= read -r file; do [ -L "$tree/$file" ] || set -- "$@" "$root/$file.coreutil-new"; done <"$work/files"
  sync "$@"
  while IFS= read -r file; do is_same_program "$file" || mv -f "$root/$file.coreutil-new" "$root/$file"; done <"$work/files"
  grep -vxF -f "$work/files" "$list" | remove_all
  sync_names <"$list"
  write_list <"$work/files"
  reload
  echo "coreutil is installed in $root/$prefix/bin."
  if grep -qsx /usr/bin/coreutil "$of_dpkg"; then echo "dpkg still lists the version of its own package."; fi
  [ -n "$root" ] || warn_of_hidden_names
  if [ "$prefix" = opt ]; then program=/opt/bin/coreutil; else program=coreutil; fi
  if [ -z "$root" ] && $has_etcd; then echo "'$program setup' starts the services, or restarts them after an upgrade."; fi
}

# The Debian package gets the next three functions from package.sh, because a purge runs after the package's files are gone.
delete_keys() {
  backups=$root/var/backups/coreutil
  # The drop-ins name the certificates, so the services would not start with them.
  set -- "$root"/var/lib/coreutil/cluster* "$root/var/lib/coreutil/restoring" "$root/run/fleet/credentials" "$backups"/.unfinished-* \
    "$root"/etc/systemd/system/etcd.service.d/10-setup.conf "$root"/etc/systemd/system/fleet.service.d/10-setup.conf \
    "$root"/etc/systemd/system/confd.service.d/10-setup.conf
  for backup in "$backups"/*; do
    if [ -f "$backup/backup.json" ]; then set -- "$@" "$backup/cluster" "$backup/settings"; fi
  done
  for path; do
    [ -e "$path" ] || continue
    # The slash reaches the content of a link.
    if [ -d "$path" ]; then find "$path/" -mindepth 1 -delete; fi
    rm -rf "$path"
    sync "${path%/*}"
    echo "Deleted $path"
  done
}

# Deletes the links and units that `coreutil setup` has made for a program that is gone.
delete_leftovers() {
  for link in "$root"/opt/bin/* "$root"/usr/bin/*; do
    if [ -e "$link" ] || [ ! -w "${link%/*}" ]; then continue; fi
    case /$(readlink "$link") in */coreutil) rm "$link" ;; esac
  done
  units=$root/etc/systemd/system
  if [ ! -e "$root/usr/bin/coreutil" ] && grep -qs '^ExecStart=/usr/bin/coreutil ' "$units/fleet.service"; then
    for unit in etcd2.service etcd.service fleet.service fleet.socket confd.service coreutil-backup.service coreutil-backup.timer; do
      if grep -qsE '^Documentation=man:(etcd\(1\)|confd\(1\)|fleetd\(8\)|setup\(8\))$' "$units/$unit"; then rm "$units/$unit"; fi
    done
    rm -f "$root/etc/needrestart/conf.d/coreutil-setup.conf"
  fi
}

# mention_keys COMMAND: names the command that deletes the keys, if there are any.
mention_keys() {
  if [ -d "$root/var/lib/coreutil/cluster" ]; then
    echo "The keys of the cluster stay in $root/var/lib/coreutil and in its backups until a purge ('$1')."
  fi
}

purge_all() {
  # A purge may follow a removal, but must not take the keys of a program that was installed in another way.
  if [ -f "$list" ] || [ -e "$root/usr/bin/coreutil" ] || [ -e "$root/opt/bin/coreutil" ]; then remove_program; fi
  delete_keys
  reload
  echo "coreutil and the keys of its cluster were removed. The data of etcd stays in $root/var/lib."
}

uninstall_all() {
  remove_program
  reload
  echo "coreutil was removed. Settings in $root/etc and data in $root/var/lib are unchanged."
  mention_keys 'install.sh --uninstall --purge'
}

remove_program() {
  [ -f "$list" ] || fail "$list does not exist: coreutil was not installed by this script"
  if [ -z "$root" ] && [ -x "/$prefix/lib/coreutil/stop-services" ]; then
    "/$prefix/lib/coreutil/stop-services" || fail "not all services have stopped: nothing was removed"
  fi
  remove_all <"$list"
  sync_names <"$list"
  rm "$list"
  sync "${list%/*}"
  rmdir "${list%/*}" 2>/dev/null || true
  if [ -n "$extension" ]; then rm -r "$root/${extension:?}"; reload; fi
  delete_leftovers
  find "$root/$prefix/share/doc/coreutil" -depth -type d -exec rmdir {} + 2>/dev/null || true
}

source='' sum='' public_key='' root='' architecture='' has_etcd=true purges=false action=install_all
while [ $# -gt 0 ]; do
  case $1 in
    --sha256 | --public-key | --root | --arch) [ -n "${2:-}" ] || fail "$1 needs a value" ;;
  esac
  case $1 in
    --sha256) sum=$2; shift ;;
    --public-key) public_key=$2; shift ;;
    --root) root=${2%/}; shift ;;
    --arch) architecture=$2; shift ;;
    --without-etcd) has_etcd=false ;;
    --uninstall) action=uninstall_all ;;
    --purge) purges=true ;;
    -h | --help) usage; exit ;;
    -*) fail "unknown option $1: see install.sh --help" ;;
    *) [ -z "$source" ] || fail "more than one source: $source $1"; source=$1 ;;
  esac
  shift
done
if $purges; then
  [ "$action" = uninstall_all ] || fail "--purge needs --uninstall"
  action=purge_all
fi
[ -n "$root" ] || [ "$(id -u)" = 0 ] || fail "permission denied: run this as root"

prefix=usr extension=''
if [ -f "$root/opt/lib/coreutil/installed" ] || { [ -d "$root/usr" ] && [ ! -w "$root/usr" ]; }; then prefix=opt; fi
if [ -f "$root/usr/lib/extension-release.d/extension-release.coreutil" ] && [ -e "$root/usr/.systemd-sysext" ]; then
  extension=etc/extensions/coreutil
  [ -d "$root/$extension" ] || extension=var/lib/extensions/coreutil
  [ -d "$root/$extension" ] || fail "coreutil is in the image of a system extension: replace that image, or remove it first"
  prefix=$extension/usr
fi
# The list names the installed files, one per line and relative to the root.
list=$root/$prefix/lib/coreutil/installed of_dpkg=$root/var/lib/dpkg/info/coreutil.list
$action
