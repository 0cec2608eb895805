# shellcheck shell=bash
# The verb vm: tests on Debian 13's kernel in an emulated machine. build.sh reads this file, and provides its functions.

# unpack_guest ARCHITECTURE: unpacks the kernel and the programs of the machine. The name of the kernel's package contains its version.
unpack_guest() {
  local kernel
  other_apt trixie "$1" apt-get update >/dev/null || fail "cannot read the list of Debian 13's packages for $1"
  kernel=$(other_apt trixie "$1" apt-cache depends "linux-image-cloud-$1" | awk '$1 == "Depends:" { print $2; exit }')
  [ -n "$kernel" ] || fail "Debian 13 has no package linux-image-cloud-$1"
  unpack_packages "guest-$1" trixie "$1" "$kernel" busybox-static util-linux attr libattr1 libc6
}

# vm [--arch NAME]
vm() {
  choose_target "$@"
  local guest=${debian_architecture:?}
  case $guest in
    amd64) need qemu-system-x86=qemu-system-x86_64 cpio=cpio ;;
    arm64) need qemu-system-arm=qemu-system-aarch64 cpio=cpio ;;
  esac
  need_sdk
  publish_if_stale "$@"
  unpack_guest "$guest" || exit 1
  dotnet build tests/Coreutil.FunctionalTests -c "${configuration:?}" -nodeReuse:false -v quiet
  COREUTIL_VM_ARCH=$guest COREUTIL_VM_BINARY=${binary:?} COREUTIL_VM_PACKAGES=${cache:?}/guest-$guest \
    run_tests Coreutil.FunctionalTests -class '*.VirtualMachines.*'
  long_summary
}
