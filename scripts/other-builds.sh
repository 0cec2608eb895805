# shellcheck shell=bash
# The verbs arm64 and debian13, which make another build of this tree and test it. build.sh reads this file, and provides its functions.

# test_other_build DIRECTORY CLASS …: runs the recorded cases, the tests of TLS and these classes with the programs in DIRECTORY.
test_other_build() {
  local directory=$1 class filters=()
  shift
  for class in 'Recorded.*' Builds.LinkedOpenSslTests "$@"; do
    filters+=(-class "Coreutil.FunctionalTests.$class")
  done
  need curl=curl openssl=openssl strace=strace jq=jq
  dotnet build tests/Coreutil.FunctionalTests -c "${configuration:?}" -nodeReuse:false -v quiet
  # An emulated program is about ten times slower, so more tests at once would exceed their time limits.
  COREUTIL_PUBLISHED=$directory run_tests Coreutil.FunctionalTests -maxThreads 2 "${filters[@]}"
}

# Writes a script for each program, which starts it in qemu-user under its own name. The Cortex-A53 has only the first version of arm64.
link_emulated() {
  local directory=${out:?}/arm64/emulated emulator names name
  emulator=$(command -v qemu-aarch64-static)
  mkdir -p "$directory/bin"
  # shellcheck disable=SC2016 # The script expands them.
  printf '#!/bin/sh\nexec "%s" -cpu cortex-a53 -0 "$0" "%s" "$@"\n' "$emulator" "$out/arm64/coreutil" >"$directory/coreutil"
  chmod +x "$directory/coreutil"
  names=$("$directory/coreutil" --list)
  for name in coreutil $names; do
    ln -sfn ../coreutil "$directory/bin/$name"
  done
}

arm64() {
  [ $# = 0 ] || fail "arm64 takes no arguments"
  [ "${host_runtime:?}" = linux-x64 ] || fail "arm64 needs an x86-64 machine, because it runs both architectures together"
  publish_if_stale
  publish_if_stale --arch arm64
  need_emulator
  link_emulated
  test_other_build "$out/arm64/emulated" Builds.Arm64Tests
  # The summary of this verb covers both runs.
  vm --arch arm64
}

# in_root DIRECTORY COMMAND …: runs a command in /build of a root directory, with this machine's network, .NET SDK and NuGet packages.
in_root() {
  local directory=$1 sdk
  shift
  sdk=$(dirname "$(realpath "$(command -v dotnet)")")
  with_peers systemd-nspawn --quiet --pipe --register=no --keep-unit --as-pid2 --directory="$directory" --chdir=/build \
    --resolv-conf=copy-host --bind-ro=/etc/hosts --bind-ro="$sdk:/opt/dotnet" --bind="${NUGET_PACKAGES:-$HOME/.nuget/packages}:/nuget" \
    --setenv=PATH=/opt/dotnet:/usr/sbin:/usr/bin --setenv=NUGET_PACKAGES=/nuget --setenv=NuGetAudit=false \
    --setenv=DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 "$@" </dev/null
}

# The root directory is a minimal system, so the copy's own build.sh has to install the tools.
debian13() {
  [ $# = 0 ] || fail "debian13 takes no arguments"
  [ "$(id -u)" = 0 ] || fail "debian13 needs root, because it builds in a container"
  local system=${cache:?}/trixie-build
  need_sdk
  need git=git
  provide_mounted_peers
  make_root trixie-build trixie ca-certificates || exit 1
  dotnet restore src/Coreutil/Coreutil.csproj -v quiet
  rm -rf "$system/build" "$out/debian13"
  mkdir -p "$system/build" "$out/debian13"
  git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$system/build"
  in_root "$system" ./build.sh package
  cp -a "$system"/build/out/{coreutil,release} "$out/debian13"
  "$out/debian13/coreutil" --install "$out/debian13/bin"
  rm -rf "$system/build"
  test_other_build "$out/debian13" BinaryTests
  long_summary
}
