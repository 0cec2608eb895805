#!/usr/bin/env bash
# package.sh PROGRAM DIR: writes the binary, the archive, the Debian package, the image and the SBOM to DIR, each with a checksum.
# The same source and tools give the same bytes. All files in the packages have the time SOURCE_DATE_EPOCH, by default that of the last commit.
# The file PROGRAM.libraries names what the program was linked with. A program of another architecture needs qemu-user in PATH.
set -euo pipefail
program=$(realpath "$1") release=$(realpath -m "$2")
cd "$(dirname "$0")/.."
umask 022
export LC_ALL=C SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || stat -c %Y CHANGELOG.md)}

# The field e_machine of the ELF header names the architecture.
case $(od -An -tx1 -j18 -N1 "$program") in
  *3e) processor=x86_64 architecture=amd64 of_systemd=x86-64 runtime=linux-x64 suffix='' ;;
  *b7) processor=aarch64 architecture=arm64 of_systemd=arm64 runtime=linux-arm64 suffix=-arm64 ;;
  *) echo "package.sh: $1 is no program for x86-64 or arm64" >&2; exit 1 ;;
esac
libraries=$(<"$program.libraries")
if grep ' unknown$' <<<"$libraries" >&2; then
  echo "package.sh: the SBOM cannot name these libraries: build on Debian, or add them to libraries.sh and THIRD-PARTY-NOTICES" >&2
  exit 1
fi
export EMULATOR=''
[ "$processor" = "$(uname -m)" ] || EMULATOR=qemu-$processor-static
version=$(${EMULATOR:+"$EMULATOR"} "$program" --version | cut -d' ' -f2)
created=$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

sum_of() { sha256sum <"$1" | cut -d' ' -f1; }

# pack DIR [TEST …]: prints a tar file with the entries of DIR that pass the tests of find(1).
pack() {
  find "$1" -mindepth 1 "${@:2}" -printf '%P\n' | sort \
    | tar -C "$1" --format=gnu --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" --no-recursion -c -T -
}

make_binary() { install -m 755 "$program" "$1"; }

# The archive is also a system extension. Its directories have entries, because the merged /usr takes their modes, whatever root's umask is.
# install.sh makes the link in /etc itself, because it may move /usr to /opt.
make_archive() {
  local root=$work/archive
  mkdir -p "$root/usr/lib/extension-release.d"
  cp -a "$work/tree/usr" "$root/"
  printf 'ID=_any\nARCHITECTURE=%s\n' "$of_systemd" >"$root/usr/lib/extension-release.d/extension-release.coreutil"
  pack "$root" | gzip -n >"$1"
}

make_deb() {
  local root=$work/deb size
  cp -a "$work/tree" "$root"
  rm "$root/usr/lib/coreutil/install.sh"
  size=$(find "$root" -type f -printf '%s\n' | awk '{ sum += $1 } END { print int(sum / 1024) }')
  install -D -m 755 -t "$root/DEBIAN" packaging/debian/{preinst,postinst,prerm,postrm}
  sed -nE '/^(delete_keys|delete_leftovers|mention_keys)\(\) \{/,/^\}/p' packaging/install.sh |
    sed -i '/^# @FUNCTIONS@/r /dev/stdin' "$root/DEBIAN/postrm"
  sed "s/@VERSION@/$version/; s/@SIZE@/$size/; s/@ARCHITECTURE@/$architecture/" packaging/debian/control >"$root/DEBIAN/control"
  (cd "$root" && find usr -type f | sort | xargs md5sum >DEBIAN/md5sums)
  find "$root" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
  dpkg-deb --root-owner-group -Zgzip -z6 --build "$root" "$1" >/dev/null
}

# The image has one layer and no base, like FROM scratch. It is written in the format of `docker save`, so the build needs no Docker.
make_image() {
  local layer=$work/layer image=$work/image
  mkdir -p "$layer/usr" "$image"
  mkdir -m 1777 "$layer/tmp" "$layer/data"
  cp -a "$work/tree/usr/bin" "$layer/usr/"
  install -D -m 644 -t "$layer/usr/share/doc/coreutil" LICENSE THIRD-PARTY-NOTICES
  pack "$layer" >"$image/layer.tar"
  jq -n --arg architecture "$architecture" --arg created "$created" --arg layer "sha256:$(sum_of "$image/layer.tar")" '{
    architecture: $architecture, os: "linux", created: $created,
    config: { Entrypoint: ["/usr/bin/coreutil"], Env: ["PATH=/usr/bin"], WorkingDir: "/data" },
    rootfs: { type: "layers", diff_ids: [$layer] }
  }' >"$image/config.json"
  jq -n --arg tag "coreutil:$version" '[{ Config: "config.json", RepoTags: [$tag], Layers: ["layer.tar"] }]' >"$image/manifest.json"
  pack "$image" >"$1"
}

make_sbom() {
  jq --arg version "$version" --arg created "$created" --arg sum "$(sum_of "$program")" --arg libraries "$libraries" \
    --arg runtime "$runtime" -f packaging/sbom.jq src/Coreutil/packages.lock.json >"$1"
}

mkdir -p "$release"
packaging/tree.sh "$program" "$work/tree"
install -m 755 packaging/install.sh "$release/"
products=(
  "binary coreutil-$version-$runtime" "archive coreutil-$version-$runtime.tar.gz" "deb coreutil_${version}_$architecture.deb"
  "image coreutil-$version-image$suffix.tar" "sbom coreutil-$version$suffix.cdx.json"
)
for product in "${products[@]}"; do
  read -r kind name <<<"$product"
  "make_$kind" "$release/$name"
  (cd "$release" && sha256sum "$name" | tee "$name.sha256")
done
