# shellcheck shell=bash
# Chooses the C libraries inside the native binary. They are the current ones of Debian 13 on every build machine, because a static
# binary never follows the updates of its host. Debian 13's OpenSSL needs its glibc, so they come together, in a sysroot.
# build.sh reads this file after debian.sh, and provides its functions. choose_target has set the architecture.

sysroot_packages=(libc6 libc6-dev linux-libc-dev libgcc-s1 libgcc-14-dev libssl3t64 libssl-dev libzstd-dev zlib1g-dev)

# Sets $sysroot, which is empty for the libraries of this machine, and $libraries to the result of list_libraries.
choose_libraries() {
  sysroot=${cache:?}/sysroot-trixie-${debian_architecture:?}
  if update_sysroot; then
    libraries=$(list_libraries)
    return
  fi
  if [ -f "$sysroot.packages" ]; then
    libraries=$(list_libraries)
    say "warning: using OpenSSL $(openssl_version) from $sysroot, which may be outdated: $(mirror_advice)"
    return
  fi
  if is_cross_build; then
    fail "a build for ${processor:?} needs the libraries of Debian 13: $(mirror_advice)"
  fi
  sysroot=''
  need_host_libraries
  libraries=$(list_libraries)
  say "warning: using this machine's OpenSSL $(openssl_version), which may be outdated: $(mirror_advice)"
}

# The versions are a part of the recipe, so each update of Debian replaces the directory.
update_sysroot() {
  local listing packages
  if ! listing=$(newest_versions trixie-security "$debian_architecture" "${sysroot_packages[@]}"); then
    return 1
  fi
  mapfile -t packages <<<"$listing"
  unpack_packages "${sysroot##*/}" trixie-security "$debian_architecture" "${packages[@]}" || return 1
  # glibc's linker scripts name these directories, which an installed system has as links.
  ln -sfn usr/lib "$sysroot/lib"
  ln -sfn usr/lib64 "$sysroot/lib64"
}

need_host_libraries() {
  local glibc
  glibc=$(getconf GNU_LIBC_VERSION)
  # An older glibc does not read the packed relocations of src/Native.props.
  printf '%s\n' "glibc 2.36" "$glibc" | sort -CV ||
    fail "the native binary needs glibc 2.36 or later for its build, and this machine has $glibc: use Debian 12 or 13"
  need libssl-dev=/usr/lib/*/libssl.a zlib1g-dev=/usr/include/zlib.h
  if [[ $(pkg-config --static --libs libssl) = *-lzstd* ]]; then
    need libzstd-dev=/usr/include/zstd.h
  fi
}

# with_libraries COMMAND …: runs a command in which pkg-config and cmake find the chosen libraries. cmake compiles .NET's TLS sources.
with_libraries() {
  local options
  if [ -z "$sysroot" ]; then
    "$@"
    return
  fi
  printf -v options -- ' -DCMAKE_%s' SYSTEM_NAME=Linux "SYSTEM_PROCESSOR=$processor" "C_COMPILER_TARGET=$processor-linux-gnu" \
    "SYSROOT=$sysroot" EXE_LINKER_FLAGS=-fuse-ld=lld FIND_ROOT_PATH_MODE_{INCLUDE,LIBRARY}=ONLY
  CMAKE_EXTRA_ARGS+=$options PKG_CONFIG_PATH='' PKG_CONFIG_LIBDIR=$sysroot/usr/lib/$processor-linux-gnu/pkgconfig "$@"
}

# Prints SOURCE VERSION DISTRIBUTION for each library that src/Coreutil/Coreutil.csproj links.
list_libraries() {
  local options option
  options=$(with_libraries pkg-config --static --libs-only-l libssl) || return 1
  for option in -lc $options; do
    case $option in
      -lc | -ldl) describe_library libc6-dev glibc ;;
      -lssl | -lcrypto) describe_library libssl-dev openssl ;;
      # The linker finds the zlib and the zstd of the .NET runtime first.
      -lz | -lzstd) ;;
      *) echo "$option unknown" ;;
    esac
  done | sort -u
}

# describe_library PACKAGE SOURCE: a machine without dpkg can still publish, but package.sh refuses an unknown version.
describe_library() {
  local version
  if [ -n "$sysroot" ]; then
    awk -v package="$1" '$1 == package { print $2, $3, "debian" }' "$sysroot/versions"
  elif version=$(dpkg-query -W -f '${source:Version}' "$1:$debian_architecture" 2>/dev/null); then
    echo "$2 $version $(sed -n 's/^ID=//p' /etc/os-release)"
  else
    echo "$2 unknown"
  fi
}

openssl_version() { with_libraries pkg-config --modversion libssl; }

# Succeeds if the binary was linked with the chosen libraries.
has_chosen_libraries() { [ "$(cat "${binary:?}.libraries" 2>/dev/null)" = "$libraries" ]; }
