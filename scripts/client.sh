# shellcheck shell=bash
# Makes and tests the fleetctl for macOS. build.sh reads this file, and provides its functions.

# publish_client RUNTIME [OPTION …]: makes out/client/RUNTIME/fleetctl from the libraries of the ordinary build.
publish_client() {
  local directory=${out:?}/client/$1
  need_sdk
  rm -rf "$directory"
  dotnet publish src/Coreutil.Client -c "${configuration:?}" -nodeReuse:false -v quiet \
    -p:TargetRuntime="$1" -o "$directory" "${@:2}"
  say "out/client/$1/fleetctl: $(stat -c %s "$directory/fleetctl") bytes"
}

package_client() {
  local system name programs=src/Coreutil/bin/$configuration/net11.0/${host_runtime:?}
  need_sdk
  # Only the whole program writes the completions.
  dotnet build src/Coreutil -c "$configuration" -nodeReuse:false -v quiet -p:RunAnalyzers=false
  open_release_directory
  rm -f "$out"/release/fleetctl-*
  for system in arm64 x64; do
    name=fleetctl-$(cat VERSION)-macos-$system.tar.gz
    publish_client "osx-$system"
    packaging/client.sh "$out/client/osx-$system/fleetctl" "$programs/coreutil" "$out/release/$name"
  done
}

# The verb client. It adds the checks for which CI has no time.
test_clients() {
  [ $# = 0 ] || fail "client takes no arguments"
  [ "$host_runtime" = linux-x64 ] || fail "client needs an x86-64 machine, because it runs both architectures together"
  package_client
  publish_client linux-x64
  # The compression is in the runtime, so this build can do without the slowest step.
  publish_client linux-arm64 -p:PublishReadyToRun=false
  need_emulator
  unpack_packages client-arm64 bookworm arm64 libc6 libssl3 libgcc-s1 libstdc++6 || exit 1
  COREUTIL_ARM64_ROOT=${cache:?}/client-arm64 run_long '*.ClientBuildTests'
}
