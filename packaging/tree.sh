#!/usr/bin/env bash
# tree.sh PROGRAM DIR: installs the program with its links, units, man pages, completions, documents and recipes below DIR.
# EMULATOR names the command that runs a program of another architecture.
set -euo pipefail
program=$(realpath "$1") usr=$(realpath -m "$2")/usr
cd "$(dirname "$0")/.."
# The directories of a package need their usual mode, whatever umask the user has.
umask 022

# The links are in /usr/bin, because units of the CoreOS era call /usr/bin/etcdctl.
install -D -m 755 "$program" "$usr/bin/coreutil"
${EMULATOR:+"$EMULATOR"} "$usr/bin/coreutil" --install "$usr/bin" --force
mapfile -t links < <(find "$usr/bin" -maxdepth 1 -lname coreutil -printf '%f\n')

install -D -m 644 -t "$usr/lib/systemd/system" packaging/systemd/*
ln -sfn etcd.service "$usr/lib/systemd/system/etcd2.service"
install -D -m 755 -t "$usr/lib/coreutil" packaging/install.sh packaging/stop-services
install -D -m 644 -t "$usr/lib/coreutil" packaging/prometheus/alerts.yml packaging/needrestart.conf

# It is a link, so that it goes with the program, and no upgrade asks about a changed file.
mkdir -p "$usr/../etc/needrestart/conf.d"
ln -sfn /usr/lib/coreutil/needrestart.conf "$usr/../etc/needrestart/conf.d/coreutil.conf"

for page in man/*.[1-8]; do install -D -m 644 -t "$usr/share/man/man${page##*.}" "$page"; done
install -D -m 644 -t "$usr/share/doc/coreutil" LICENSE THIRD-PARTY-NOTICES README.md CHANGELOG.md SECURITY.md
find docs -type f -exec install -D -m 644 {} "$usr/share/doc/coreutil/{}" \;
leftovers=(-name __pycache__ -o -name node_modules)
find examples/{address,postgres*,redis,store} \( "${leftovers[@]}" \) -prune -o -type f -print | while IFS= read -r file; do
  if [ -x "$file" ]; then mode=755; else mode=644; fi
  install -D -m "$mode" "$file" "$usr/share/doc/coreutil/$file"
done

mkdir -p "$usr"/share/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
for name in coreutil "${links[@]}"; do
  ${EMULATOR:+"$EMULATOR"} "$program" completion bash "$name" >"$usr/share/bash-completion/completions/$name"
  ${EMULATOR:+"$EMULATOR"} "$program" completion zsh "$name" >"$usr/share/zsh/vendor-completions/_$name"
  ${EMULATOR:+"$EMULATOR"} "$program" completion fish "$name" >"$usr/share/fish/vendor_completions.d/$name.fish"
done
