# shellcheck shell=bash
# The verbs release, audit and docs, which make what users download and read. build.sh reads this file, and provides its functions.

# make_release --key FILE: replaces out/release by all packages of the present commit, with their signed list.
make_release() {
  local key commit source=${out:?}/release-source
  options key= -- "$@"
  [ -n "$key" ] || fail "release needs the maintainer's key of ssh: add --key FILE"
  [[ $key = /* ]] || key=${caller_directory:?}/$key
  need git=git openssh-client=ssh-keygen
  ssh-keygen -l -f "$key" >/dev/null || fail "$key is no key of ssh: 'ssh-keygen -t ed25519 -f FILE' makes one"
  commit=$(find_clean_commit)
  audit_for_release

  # A clone has no ignored file and no result of an earlier build, so the packages hold nothing but the commit.
  rm -rf "$source"
  git clone --quiet --no-checkout . "$source"
  git -C "$source" checkout --quiet --detach "$commit"
  "$source/build.sh" package --arch x86-64
  "$source/build.sh" package --arch arm64
  "$source/build.sh" package --client
  rm -rf "$out/release"
  mv "$source/out/release" "$out/release"
  rm -rf "$source"

  packaging/sign.sh "$out/release" "$key" ||
    fail "the packages are ready, but not signed. Without another build, 'packaging/sign.sh out/release KEY' signs them"
  say "out/release has coreutil $(cat VERSION) of the commit $commit, signed by $(ssh-keygen -l -f "$key" | cut -d' ' -f2)"
}

find_clean_commit() {
  local changes
  [ -e .git ] || fail "release needs a clone of the repository, because it builds a commit"
  changes=$(git status --porcelain --untracked-files=normal)
  [ -z "$changes" ] || fail "release needs a clean commit, so commit or remove these changes:"$'\n'"$changes"
  git rev-parse --verify HEAD
}

# A database that is down must not hold up an urgent release, so only a known fault stops it.
audit_for_release() {
  local code=0
  ./build.sh audit || code=$?
  case $code in
    0) ;;
    2) say "warning: this release is not checked against advisories: repeat './build.sh audit' later" ;;
    *) fail "the check of the libraries has failed, so nothing was built" ;;
  esac
}

# audit [SBOM]: without a file, it checks the libraries that a build would link today.
audit() {
  local sbom=${1:-}
  [ $# -le 1 ] || fail "audit takes at most one file, the SBOM of a release"
  need curl=curl jq=jq
  if [ -z "$sbom" ]; then
    prepare_build
    sbom=$out/audited.cdx.json
    mkdir -p "$out"
    jq --arg version "$(cat VERSION)" --arg created '' --arg sum '' --arg libraries "${libraries:?}" --arg runtime "${runtime:?}" \
      -f packaging/sbom.jq src/Coreutil/packages.lock.json >"$sbom"
  fi
  [[ $sbom = /* ]] || sbom=$caller_directory/$sbom
  packaging/audit.sh "$sbom"
}

# The verb docs. Debian's Python is named, because another one in PATH would lack Debian's modules.
make_site() {
  [ $# = 0 ] || fail "docs takes no arguments"
  need mkdocs=/usr/bin/mkdocs mkdocs-material=/usr/share/doc/mkdocs-material mandoc=mandoc
  rm -rf "$out/site-source"
  /usr/bin/python3 -B scripts/site/collect.py "$out/site-source"
  /usr/bin/mkdocs build --strict --config-file "$out/site-source/mkdocs.yml" --site-dir "$out/site"
  say "out/site has the manual. Its search needs a web server, such as: python3 -m http.server --bind 127.0.0.1 --directory out/site"
}

# The verb signed-release, which tests a whole release with a key of its own.
test_release() {
  [ $# = 0 ] || fail "signed-release takes no arguments"
  provide_example_peers || exit 1
  COREUTIL_WHOLE_RELEASE=1 run_long '*.WholeReleaseTests'
}
