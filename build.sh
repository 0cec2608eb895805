#!/usr/bin/env bash
# Builds, tests, packages and runs this project. `./build.sh` alone lists the everyday verbs.
set -euo pipefail
caller_directory=$PWD
cd "$(dirname "$0")"
root=$PWD
out=$root/out
configuration=Release
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1 MSBUILDTERMINALLOGGER=off
# The compilers and tests end too soon to gain from the profiles that the runtime would collect.
export DOTNET_TieredPGO=0
# The runtime would map each page of compiled code twice, which slows down the start of every compiler and test.
export DOTNET_EnableWriteXorExecute=0
# The C compiler compiles only the .NET runtime's TLS sources. They cause these warnings.
export CFLAGS="${CFLAGS:-} -Wno-unused-value -Wno-unknown-warning-option"
# The runtime's build script gives cmake an option that cmake does not use, and cmake would warn.
export CMAKE_EXTRA_ARGS="${CMAKE_EXTRA_ARGS:-} --no-warn-unused-cli"

say() { printf '%s\n' "build.sh: $*" >&2; }
fail() { say "$*"; exit 1; }

# The bash 3.2 of macOS must understand all up to the end of this check.
if [ "$(uname -s)" != Linux ]; then
  fail "coreutil is built, tested and run only on Linux, and this is $(uname -s).
Clone the repository in a virtual machine with Debian 12 or 13, and run this command there.
There, './build.sh package --client' also makes a fleetctl for macOS: see docs/reference/macos.md."
fi

. scripts/usage.sh
. scripts/debian.sh
. scripts/conda.sh
. scripts/libraries.sh
. scripts/native.sh
. scripts/client.sh
. scripts/publishing.sh
. scripts/peers.sh
. scripts/other-builds.sh
. scripts/releases.sh
. scripts/test-long.sh
. scripts/test-runs.sh
. scripts/test-suites.sh
. scripts/test-stages.sh
. scripts/virtual-machines.sh

# ---- needed programs -------------------------------------------------------------------------------------------------

need_sdk() {
  command -v dotnet >/dev/null || want dotnet-sdk-11.0=dotnet || fail "the .NET 11 SDK is missing, and the distribution has no package for it. Install it with:
  curl -fsSL https://dot.net/v1/dotnet-install.sh | bash -s -- --channel 11.0 --install-dir /usr/local/share/dotnet
  ln -s /usr/local/share/dotnet/dotnet /usr/local/bin/"
  dotnet --version >/dev/null 2>&1 || fail "global.json needs another .NET SDK than the installed ones: $(dotnet --list-sdks | cut -d' ' -f1 | tr '\n' ' ')"
}

# missing PACKAGE=PROBE …: prints the packages whose probe does not exist. A probe is a command, or a file if it begins with a slash.
missing() {
  local entry probe
  for entry in "$@"; do
    probe=${entry#*=}
    case $probe in
      /*) compgen -G "$probe" >/dev/null || echo "${entry%%=*}" ;;
      *) command -v "$probe" >/dev/null || [ -x "/usr/sbin/$probe" ] || echo "${entry%%=*}" ;;
    esac
  done
}

apt() { DEBIAN_FRONTEND=noninteractive apt-get -q -y -o DPkg::Lock::Timeout=300 --no-install-recommends "$@"; }

# want PACKAGE=PROBE …: installs the missing packages. It returns 1 if one of them cannot be installed.
# It is only for compilers and tools. A package with a service belongs in scripts/peers.sh.
want() {
  local packages package log result=0
  packages=$(missing "$@" | tr '\n' ' ')
  [ -n "$packages" ] || return 0
  if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
    say "these packages are missing: $packages; as root on Debian: apt-get install $packages"
    return 1
  fi
  say "installing $packages"
  log=$(mktemp)
  # If one package fails, apt-get installs none of them. Then install them one by one.
  # shellcheck disable=SC2086
  if ! { apt update && apt install $packages; } >"$log" 2>&1; then
    for package in $packages; do
      apt install "$package" >"$log" 2>&1 || { say "apt-get cannot install $package: $(tail -n 1 "$log")"; result=1; }
    done
  fi
  rm -f "$log"
  return $result
}

# need PACKAGE=PROBE …: like want, but the script ends if a package cannot be installed.
need() { want "$@" || exit 1; }

# ---- verbs ----------------------------------------------------------------------------------------------------------

# with_large_heap COMMAND …: a compiler keeps most of what it allocates, so collections after each 256 MiB waste less than frequent ones.
with_large_heap() { DOTNET_GCgen0size=10000000 DOTNET_gcConcurrent=0 DOTNET_GCDynamicAdaptationMode=0 "$@"; }

# with_early_tiering COMMAND …: the runtime optimizes hot methods only after a pause in which no new method is called. A compiler and a run
# of all tests have few such pauses.
with_early_tiering() { DOTNET_TC_CallCountingDelayMs=0 DOTNET_TC_CallCountThreshold=400 "$@"; }

build() {
  need_sdk
  with_large_heap with_early_tiering dotnet build coreutil.sln -c $configuration -nodeReuse:false -v quiet
}

install_tree() {
  local dest=${1:-}
  [ -n "$dest" ] || fail "install needs a directory to install below; / is this machine"
  publish_for_release
  packaging/tree.sh "$out/coreutil" "$dest"
}

# Runs the example with the published binary if it is up to date. Otherwise it uses the managed build, which takes half a minute.
run_story() {
  need_sdk
  provide_example_peers & local peers=$!
  local programs=$out/bin
  if is_stale; then
    # Only developers need the analyzers, which take a third of the time.
    dotnet build src/Coreutil/Coreutil.csproj -c $configuration -nodeReuse:false -v quiet -p:RunAnalyzers=false
    programs=$root/src/Coreutil/bin/$configuration/net11.0/$host_runtime
    link_managed "$programs"
  fi
  wait $peers || fail "the example needs nginx, curl and pgrep in PATH"
  # A unit searches only the directories of the system and of the program.
  [ -x /usr/bin/curl ] || ln -sf "$(command -v curl)" "$programs"
  COREUTIL_PROGRAMS=$programs exec examples/paas-monitor/story.sh "$@"
}

# A managed program does not know the name of the link that started it. So each link is a script beside the program, where units look for it.
link_managed() {
  local names name flags
  names=$("$1/coreutil" --list)
  for name in $names; do
    # The compilation of its first request takes a managed etcdctl longer than its default timeouts on a busy machine.
    flags=''
    [ "$name" != etcdctl ] || flags=' --timeout 30s --total-timeout 60s'
    printf '#!/bin/sh\nexec "${0%%/*}/coreutil" %s%s "$@"\n' "$name" "$flags" >"$1/$name"
    chmod +x "$1/$name"
  done
}

# options NAME=DEFAULT … -- ARGUMENT …: sets the variables from --NAME VALUE.
options() {
  local names=() entry
  while [ "$1" != -- ]; do names+=("${1%%=*}"); printf -v "${1%%=*}" %s "${1#*=}"; shift; done
  shift
  while [ $# -gt 0 ]; do
    for entry in "${names[@]}"; do
      if [ "$1" = "--$entry" ] && [ $# -gt 1 ]; then printf -v "$entry" %s "$2"; shift 2; continue 2; fi
    done
    fail "$verb takes$(printf -- ' --%s VALUE' "${names[@]}"), not $1"
  done
}

# run_long CLASS …: runs long functional tests. The caller sets their environment variables.
run_long() {
  local class filters=()
  for class in "$@"; do filters+=(-class "$class"); done
  need_sdk
  publish_if_stale
  dotnet build tests/Coreutil.FunctionalTests -c $configuration -nodeReuse:false -v quiet
  run_tests Coreutil.FunctionalTests "${filters[@]}" -showLiveOutput
  long_summary
}

fuzz() {
  local target operations seconds seed
  options target=etcd operations=200000 seconds=60 seed=$RANDOM -- "$@"
  case $target in
    etcd)
      provide_etcd
      say "$operations requests for each test, seed $seed"
      COREUTIL_DIFFERENTIAL_OPERATIONS=$operations COREUTIL_FUZZ_SEED=$seed run_long '*EtcdDifferentialTests' '*.V3DifferentialTests' ;;
    template | snapshot)
      local tests='*.TemplateFuzzTests.*'
      [ "$target" = template ] || { provide_etcd; tests='*.UpstreamSnapshotTests.No_mutation_*'; }
      need_sdk
      dotnet build tests/Coreutil.Tests -c $configuration -nodeReuse:false -v quiet
      say "$seconds seconds for each test, seed $seed"
      COREUTIL_FUZZ_SECONDS=$seconds COREUTIL_FUZZ_SEED=$seed run_tests Coreutil.Tests -method "$tests"
      long_summary ;;
    unitd)
      need_sdk
      dotnet build tests/Coreutil.Tests -c $configuration -nodeReuse:false -v quiet
      say "$seconds seconds for each test, seed $seed"
      export COREUTIL_FUZZ_SECONDS=$seconds COREUTIL_FUZZ_SEED=$seed
      run_tests Coreutil.Tests -class '*.UnitdFuzzTests'
      run_long '*.UnitdFuzzTests' ;;
    scenarios)
      [ "$(id -u)" = 0 ] || fail "fuzz --target scenarios needs root, because it boots hosts with systemd"
      provide_system_peers
      launcher=(with_peers)
      say "seed $seed"
      COREUTIL_SEED=$seed COREUTIL_SCENARIOS='random-.*' run_long '*.Units.DifferentialTests' ;;
    ingress)
      provide_example_peers || exit 1
      from_conda caddy caddy || exit 1
      say "$seconds seconds, from seed $seed"
      COREUTIL_FUZZ_SECONDS=$seconds COREUTIL_FUZZ_SEED=$seed run_long '*.IngressDifferentialTests' ;;
    *) fail "fuzz has no target '$target'; targets: etcd template snapshot unitd scenarios ingress" ;;
  esac
}

soak() {
  local target rounds limit cells minutes
  options target=crashes rounds= limit= cells= minutes= -- "$@"
  [ -z "$cells" ] || [[ $target =~ ^(matrix|power|damage)$ ]] || fail "--cells works only with --target matrix, power or damage"
  [ -z "$minutes" ] || [ "$target" = calm ] || fail "--minutes works only with --target calm"
  [ -z "$limit" ] || [ "$target" = memory ] || fail "--limit works only with --target memory"
  case $target in
    crashes) COREUTIL_SOAK=1 COREUTIL_CRASH_ROUNDS=${rounds:-100} run_long '*EtcdCrashTests' '*.Etcd.WatchTests' ;;
    members) COREUTIL_CRASH_ROUNDS=${rounds:-1000} run_long '*.Cluster.RecoveryTests' ;;
    lengthy) run_lengthy_tests ;;
    repetitions) run_repetitions ;;
    growth) COREUTIL_GROWTH_ROUNDS=${rounds:-3000} run_long '*.GrowthSoakTests' ;;
    footprint)
      [ "$(id -u)" = 0 ] || fail "soak --target footprint needs root, because it creates namespaces"
      need iproute2=ip procps=pgrep
      COREUTIL_SOAK=1 run_long '*.FootprintTests' ;;
    memory)
      [ "$(id -u)" = 0 ] || fail "soak --target memory needs root, because it creates cgroups"
      [ "$(stat -f -c %T "${TMPDIR:-/tmp}")" != tmpfs ] || fail "files in ${TMPDIR:-/tmp} count as memory: set TMPDIR=/var/tmp"
      [[ $limit =~ ^(cgroup|machine)?$ ]] || fail "--limit takes cgroup or machine, not '$limit'"
      COREUTIL_SOAK=1 COREUTIL_MEMORY_LIMIT=$limit run_long '*.MemorySoakTests' ;;
    restarts)
      [ "$(id -u)" = 0 ] || fail "soak --target restarts needs root, because it boots a host with systemd"
      provide_system_peers
      launcher=(with_peers)
      COREUTIL_RESTART_ROUNDS=${rounds:-200} run_long '*.FleetdRestartTests' ;;
    alerts)
      [ "$(id -u)" = 0 ] || fail "soak --target alerts needs root, because it boots hosts with systemd"
      provide_system_peers
      launcher=(with_peers)
      COREUTIL_SOAK=1 run_long '*.AlertSoakTests' '*.ForeignStoreAlertTests' ;;
    backups)
      [ "$(id -u)" = 0 ] || fail "soak --target backups needs root, because it boots hosts with systemd"
      provide_system_peers
      launcher=(with_peers)
      COREUTIL_SOAK=1 COREUTIL_BACKUP_ROUNDS=${rounds:-20} run_long '*.FunctionalTests.Backups.*' ;;
    visitors)
      [ "$(id -u)" = 0 ] || fail "soak --target visitors needs root, because it limits the memory of a node"
      provide_system_peers
      launcher=(with_peers)
      COREUTIL_SOAK=1 run_long '*.Routes.OutageTests' '*.PlannedStopTests' '*.HostTroubleTests' ;;
    laptop)
      [ "$(id -u)" = 0 ] || fail "soak --target laptop needs root, because it boots hosts with systemd"
      provide_release
      publish_client "$host_runtime"
      provide_system_peers
      launcher=(with_peers)
      COREUTIL_SOAK=1 run_long '*.Laptop.'{Preview,RemoteSetup}Tests ;;
    rented | downgrade)
      [ "$(id -u)" = 0 ] || fail "soak --target $target needs root, because it boots hosts with systemd"
      provide_system_peers
      launcher=(with_peers)
      case $target in
        rented) provide_unstable_root; COREUTIL_SOAK=1 run_long '*.Laptop.RentedServerTests' ;;
        downgrade) provide_release unoptimized; COREUTIL_SOAK=1 run_long '*.Laptop.DowngradeTests' ;;
      esac ;;
    outages | failover | postgres | archive | store | matrix | calm | power | damage)
      [ "$(id -u)" = 0 ] || fail "soak --target $target needs root, because it boots hosts with systemd"
      provide_system_peers
      launcher=(with_peers)
      case $target in
        outages) COREUTIL_SOAK=1 run_long '*.Failover.LossTests' ;;
        failover)
          provide_release unoptimized
          COREUTIL_SOAK=1 run_long '*.Failover.'{Failover,PlannedChange,AddressHook,SingleDatabase,SilentPrimary}Tests \
            '*.RecipeUpgradeTests' ;;
        postgres) provide_upgraded_root; COREUTIL_SOAK=1 run_long '*.Failover.'{DatabaseCheck,RecipeUpdate}Tests ;;
        archive) provide_upgraded_root; COREUTIL_SOAK=1 run_long '*.Failover.ArchiveTests' ;;
        store) provide_store_root; COREUTIL_SOAK=1 run_long '*.RedisRecipeTests' '*.StoreTests' ;;
        matrix) COREUTIL_SOAK=1 COREUTIL_CELLS=$cells run_long '*.Failover.MatrixTests' ;;
        power) COREUTIL_SOAK=1 COREUTIL_CELLS=$cells COREUTIL_CUTS=${rounds:-2} run_long '*.Durability.PowerCutTests' ;;
        damage) COREUTIL_SOAK=1 COREUTIL_CELLS=$cells run_long '*.Durability.DamageTests' ;;
        calm) COREUTIL_SOAK=1 COREUTIL_CALM_MINUTES=${minutes:-20} run_long '*.Failover.CalmTests' ;;
      esac ;;
    *) fail "soak has no target '$target'; targets: alerts archive backups calm crashes damage downgrade failover footprint growth \
laptop lengthy matrix members memory outages postgres power rented repetitions restarts store visitors" ;;
  esac
}

kubernetes() {
  [ "$(id -u)" = 0 ] || fail "kubernetes needs root, because it creates network namespaces"
  need iproute2=ip openssl=openssl
  provide_etcd
  from_conda kubernetes kubernetes-server kubernetes-client || exit 1
  COREUTIL_KUBERNETES=1 run_long '*.KubernetesTests'
}

test_vagrant() {
  [ "$(id -u)" = 0 ] || fail "vagrant needs root, because it boots hosts with systemd"
  provide_mounted_peers
  provide_systemd_root || exit 1
  make_layer bookworm-vagrant bookworm-systemd bookworm vagrant || exit 1
  launcher=(with_peers scripts/in-memory.sh)
  COREUTIL_VAGRANT=1 run_long '*.VagrantTests'
}

bench() {
  need_sdk
  if [[ "$*" != *"--target page"* ]]; then
    need wrk=wrk nghttp2-client=h2load hyperfine=hyperfine procps=pgrep iproute2=ip e2fsprogs=mkfs.ext4 curl=curl
    provide_etcd
    provide_restic
    from_conda nomad nomad || true
    from_conda caddy caddy || true
    provide_commands nftables nftables=nft || true
    PATH=$PATH:$cache/nftables/commands
    provide_example_peers
    provide_mounted_peers
    publish_if_stale
  fi
  if [[ "$*" != *--target* || "$*" =~ growth|node|footprint|images ]]; then
    provide_release
  fi
  if [[ "$*" != *--target* || "$*" = *client* ]]; then
    publish_client "$host_runtime"
  fi
  # Only the groups "fleet", "fleet-idle" and "fleet-engine" need the simulation, which takes long to compile.
  if [[ "$*" != *--target* || "$* " = *fleet[-\ ,]* ]]; then
    dotnet build tests/Coreutil.FleetSimulation -c $configuration -nodeReuse:false -v quiet
  fi
  dotnet build tests/Coreutil.Benchmarks -c $configuration -nodeReuse:false -v quiet
  # The host's openssl.cnf may choose a slow curve for thousands of handshakes.
  with_peers env -u DOTNET_TieredPGO OPENSSL_CONF=/dev/null \
    dotnet tests/Coreutil.Benchmarks/bin/$configuration/net11.0/Coreutil.Benchmarks.dll "$@"
}

# Runs N rounds with clusters of three members, and about half as many with clusters of five.
faults() {
  local rounds seed
  options rounds=20 seed=1 -- "$@"
  [ "$(id -u)" = 0 ] || fail "faults needs root, because it creates network namespaces"
  need iproute2=ip strace=strace
  COREUTIL_FAULT_ROUNDS=$rounds COREUTIL_FAULT_SEED=$seed run_long '*FaultTests'
}

simulate() {
  local target seeds from prefix tests
  options target=raft seeds= from=$((SRANDOM % 900000000 + 1)) -- "$@"
  case $target in
    raft)
      prefix=COREUTIL_SIMULATE seeds=${seeds:-10000}
      tests=(-method '*.Raft.Simulation.SimulationTests.No_seed_breaks_an_invariant' -method '*.StoreSimulationTests.No_seed_*') ;;
    fleet)
      prefix=COREUTIL_FLEETS seeds=${seeds:-500}
      tests=(-method '*.FleetSimulationTests.No_seed_*' -method '*.OperationsSimulationTests.No_seed_*'
        -method '*.WantedSimulationTests.No_seed_*' -method '*.PruningSimulationTests.No_seed_*'
        -method '*.UploadsSimulationTests.No_seed_*' -method '*.PlannerTests.After_any_changes_*'
        -method '*.ApplicationsSimulationTests.No_seed_*' -method '*.RetriesSimulationTests.No_seed_*') ;;
    user)
      prefix=COREUTIL_USERS seeds=${seeds:-1000}
      tests=(-method '*.RandomUserTests.No_seed_*') ;;
    user-nodes)
      prefix=COREUTIL_USERS seeds=${seeds:-20}
      provide_restic ;;
    mistakes)
      prefix=COREUTIL_FLEETS seeds=1 from=1
      export COREUTIL_FLEETS_RARE=1
      tests=(-method '*_detects_a_planted_mistake' -method '*_detects_a_rare_mistake' -method '*.FleetSimulationTests.A_planted_*'
        -method '*.FleetSimulationTests.A_rare_*') ;;
    *) fail "simulate has no target '$target'; targets: raft fleet user user-nodes mistakes" ;;
  esac
  [[ "$seeds $from" =~ ^[1-9][0-9]{0,8}\ [0-9]{1,9}$ ]] || fail "--seeds and --from need numbers, and at least one seed"
  [ "$target" = mistakes ] || say "to repeat this run: ./build.sh simulate --target $target --seeds $seeds --from $from"
  export "${prefix}_SEEDS=$seeds" "${prefix}_FROM=$from" "${prefix}_CORES=$(nproc)" COREUTIL_LENGTHY=1
  if [ "$target" = user-nodes ]; then
    run_long '*.RandomUserOnNodesTests'
    return
  fi
  need_sdk
  dotnet build tests/Coreutil.Tests -c $configuration -nodeReuse:false -v quiet
  run_tests Coreutil.Tests "${tests[@]}" -showliveoutput
  long_summary
}

clean() {
  rm -rf "$out"
  find src tests -type d \( -name bin -o -name obj \) -prune -exec rm -rf {} +
}

verb=${1:-}
[ $# -gt 0 ] && shift
case ${1:-} in -h | --help) verb=help ;; esac
case $verb in
  build | run | clean | '' | help | -h | --help) ;;
  *) warn_unless_debian ;;
esac
case $verb in
  build) build ;;
  check) check ;;
  test) if [ $# = 0 ]; then run_quick_suite; else run_matching_tests quick "$@"; fi ;;
  test-system) if [ $# = 0 ]; then run_system_suite; else run_matching_tests system "$@"; fi ;;
  stage) run_stages "$@" ;;
  test-long) test_long "$@" ;;
  publish) publish "$@" ;;
  install) install_tree "$@" ;;
  package) if [ "$*" = --client ]; then package_client; else package "$@"; fi ;;
  release) make_release "$@" ;;
  audit) audit "$@" ;;
  docs) make_site "$@" ;;
  signed-release) test_release "$@" ;;
  run) run_story "$@" ;;
  record) record ;;
  clean) clean ;;
  faults) faults "$@" ;;
  simulate) simulate "$@" ;;
  fuzz) fuzz "$@" ;;
  soak) soak "$@" ;;
  kubernetes) kubernetes ;;
  vagrant) test_vagrant ;;
  arm64) arm64 "$@" ;;
  client) test_clients "$@" ;;
  vm) vm "$@" ;;
  debian13) debian13 "$@" ;;
  bench) bench "$@" ;;
  '') print_everyday_verbs ;;
  help | -h | --help) print_all_verbs ;;
  *) print_everyday_verbs >&2; fail "unknown verb '$verb'" ;;
esac
