# shellcheck shell=bash
# Makes the native binary and its packages, for this machine or for the other architecture.
# build.sh reads this file, and provides say, fail, need, options, $out and $configuration.

# name_architecture NAME: sets what the tools call this architecture. It returns 1 for any other name.
name_architecture() {
  case $1 in
    x86-64 | x86_64) runtime=linux-x64 debian_architecture=amd64 processor=x86_64 ;;
    arm64 | aarch64) runtime=linux-arm64 debian_architecture=arm64 processor=aarch64 ;;
    *) return 1 ;;
  esac
}

name_architecture "$(uname -m)" || fail "coreutil can be built on x86-64 and arm64, and this machine is $(uname -m)"
host_runtime=$runtime
host_architecture=$debian_architecture

# choose_target [--arch NAME]: sets the names of the architecture, and the path of its binary.
choose_target() {
  local arch
  options arch= -- "$@"
  case $arch in
    '' | arm64 | x86-64) name_architecture "${arch:-$(uname -m)}" ;;
    *) fail "there is no architecture '$arch'; architectures: arm64 x86-64" ;;
  esac
  binary=${out:?}/${arch:+$arch/}coreutil
}

is_cross_build() { [ "$runtime" != "$host_runtime" ]; }

need_toolchain() { need clang=clang lld=ld.lld cmake=cmake make=make pkgconf=pkg-config curl=/usr/bin/curl; }

# Puts qemu-user into PATH. It is only unpacked, because its installation would register it in this machine's kernel (binfmt_misc).
need_emulator() {
  unpack_packages qemu-user bookworm "$host_architecture" qemu-user-static || exit 1
  PATH=${cache:?}/qemu-user/usr/bin:$PATH
}

# compile_native DIRECTORY
compile_native() {
  # Its own intermediate files let it run beside a managed build, which has other options.
  local artifacts=$out/artifacts
  if is_cross_build; then
    # The objcopy of binutils knows only this machine's architecture.
    need llvm=llvm-objcopy
  fi
  # Neither the linker nor cmake notices other libraries or options by itself.
  rm -rf "$artifacts"/bin/*/*/native "$artifacts"/obj/*/*/libs
  # The generator of [LoggerMessage] writes its classes in a random order. Debug symbols would carry that order into the ID of each
  # assembly, and so into the binary. The analyzers belong to the verb build.
  with_libraries with_large_heap with_early_tiering dotnet publish src/Coreutil -c "${configuration:?}" -nodeReuse:false -v quiet \
    -p:DebugType=none -p:RunAnalyzers=false -p:TargetRuntime="$runtime" -p:SysRoot="${sysroot?}" --artifacts-path "$artifacts" -o "$1"
}

# publish [--arch NAME]
publish() {
  prepare_build "$@"
  make_binary
}

# prepare_build [--arch NAME]
prepare_build() {
  choose_target "$@"
  need_toolchain
  choose_libraries
}

# The file BINARY.libraries says what was linked, because the machine may have other versions by the time of the SBOM.
make_binary() {
  local directory=${binary%/*} summary="for $processor"
  need_sdk
  compile_native "$directory/publish"
  rm -f "$binary.libraries"
  install -m 755 "$directory/publish/coreutil" "$binary"
  echo "${libraries:?}" >"$binary.libraries"
  if ! is_cross_build; then
    mkdir -p "$directory/bin"
    ln -sfn ../coreutil "$directory/bin/coreutil"
    "$binary" --install "$directory/bin" --force
    summary=$("$binary" --version | sed -n 1p)
  fi
  say "${binary#"$PWD"/}: $(stat -c %s "$binary") bytes, $summary, with OpenSSL $(openssl_version)"
}

# is_stale [--arch NAME]
is_stale() {
  choose_target "$@"
  local sources=(VERSION src packaging/{systemd,stop-services,needrestart.conf} Directory.* global.json)
  [ -x "$binary" ] && [ -f "$binary.libraries" ] || return 0
  [ -n "$(find "${sources[@]}" -newer "$binary" -type f -not -path '*/obj/*' -not -path '*/bin/*' -print -quit)" ]
}

# publish_if_stale [--arch NAME]: first waits for the binary that .ci/run builds in the background.
publish_if_stale() {
  [ ! -f "$out/publish.lock" ] || flock "$out/publish.lock" true
  if is_stale "$@"; then publish "$@"; fi
}

# publish_for_release [--arch NAME]: a binary that gets shipped must also name the current commit, and have the current libraries.
# Tests keep the binary that they run.
publish_for_release() {
  if [ -n "${COREUTIL_KEEP_BINARY:-}" ]; then
    publish_if_stale "$@"
    return
  fi
  prepare_build "$@"
  if is_stale "$@" || ! has_chosen_libraries || ! grep -qaF "$(packaging/commit.sh)" "$binary"; then
    make_binary
  fi
}

# The signed list of an earlier release would not fit the new packages.
open_release_directory() {
  install -d -m 755 "$out/release"
  rm -f "$out"/release/SHA256SUMS{,.sig}
}

# package [--arch NAME]: replaces the files of this architecture in out/release. Only those of arm64 have it in all their names.
package() {
  need dpkg=dpkg-deb tar=tar jq=jq
  publish_for_release "$@"
  if is_cross_build; then
    need_emulator
  fi
  open_release_directory
  if [ "$debian_architecture" = arm64 ]; then
    find "$out/release" -type f -name '*arm64*' -not -name 'fleetctl-*' -delete
  else
    find "$out/release" -type f -not -name '*arm64*' -not -name 'fleetctl-*' -delete
  fi
  packaging/package.sh "$binary" "$out/release"
}
