#!/usr/bin/env bash
# Sets up a machine with an ingress, a token and an application, and saves its files, a backup and the answers about it in /mnt.
# record-host.sh runs this script on a host with systemd.
set -euo pipefail
# shellcheck source=scripts/record-common.sh
. "$(dirname "$0")/record-common.sh"
need_recording_host
export PATH=/opt/bin:$PATH
authority=https://127.0.0.1:14000/dir

# self_sign NAME ALTERNATIVE_NAME: writes NAME.pem and NAME.key.
self_sign() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days $((century / 86400)) \
    -subj "/CN=$1" -addext "subjectAltName=$2" -keyout "$1.key" -out "$1.pem"
}

# The CA issues for two centuries, so that no renewal is due in the first one.
start_authority() {
  self_sign pebble IP:127.0.0.1
  cat >pebble.json <<JSON
{ "pebble": {
  "listenAddress": "127.0.0.1:14000", "certificate": "/root/pebble.pem", "privateKey": "/root/pebble.key",
  "httpPort": 80, "certificateValidityPeriod": $((2 * century))
} }
JSON
  echo 127.0.0.1 localhost web.test box.test >/etc/hosts
  echo SSL_CERT_FILE=/root/pebble.pem >/etc/default/fleet
  systemd-run --quiet --setenv PEBBLE_VA_NOSLEEP=1 /root/pebble -config /root/pebble.json
  until_true curl -fsS --cacert pebble.pem $authority
}

# The image has only a text file. Its container runs the machine's coreutil, so the record holds no program.
write_application() {
  mkdir -p image shop/site
  echo 'from the image' >image/note
  tar -C image -c note | docker import - box
  echo 'a single file' >shop/single
  self_sign box DNS:box.test
  cat box.pem box.key | fleetctl secret set shop-tls
  cat >shop/web@.service <<'UNIT'
[Service]
WorkingDirectory=${FETCH_DIRECTORY}
ExecStart=/opt/bin/coreutil paas-monitor
[X-Fleet]
Instances=2
Fetch=./site
Fetch=./single dir=more
Port=auto
Check=/status
Route=https://@HOST@
Connect=box:15000
UNIT
  cat >shop/box.container <<'UNIT'
[Container]
Image=localhost/box
Exec=/coreutil paas-monitor
Volume=/opt/bin/coreutil:/coreutil:ro
Volume=data:/data
[Service]
Restart=always
[X-Fleet]
Port=8080
Check=/status
Route=https://box.test
RouteCertificate=@APP@-tls
UNIT
}

# deploy TEXT
deploy() {
  echo "$1" >shop/site/page
  fleetctl deploy --wait 0s --app shop --set HOST=web.test shop
}

# A token lasts for a year at most, so this moves the year of the stored one. All else is as the release wrote it.
write_token() {
  local key stored
  local -x ETCDCTL_ENDPOINT=unix:///run/etcd-root/etcd.sock
  coreutil setup token create | grep -o 'NODE_TOKEN=[^ ]*' >/mnt/token
  key=$(etcdctl ls /_coreos.com/fleet/x-roster/tokens)
  stored=$(etcdctl get "$key")
  etcdctl set --ttl "$century" "$key" "${stored/\"expires\":\"20/\"expires\":\"21}" | grep '"expires":"21'
}

certificate_of() { openssl s_client -connect "$1:443" </dev/null | openssl x509 "${@:2}"; }
has_issuer() { certificate_of "$1" -noout -issuer | grep "$2"; }

save_answers() {
  mkdir /mnt/answers
  until_true has_issuer web.test Pebble
  until_true curl -fsS --cacert box.pem https://box.test/status
  certificate_of web.test >/mnt/answers/web.test
  certificate_of box.test >/mnt/answers/box.test
  coreutil setup token list -o json >/mnt/answers/tokens
  fleetctl secret list -o json >/mnt/answers/secrets
  fleetctl history --app shop -o json >/mnt/answers/history
  fleetctl status -o json >/mnt/answers/status
  fleetctl cat shop-web@1.service >/mnt/answers/shop-web@1.service
  fleetctl cat shop-box.service >/mnt/answers/shop-box.service
}

# Docker's images and fleetd's cache are left out, so a test gets their content only from the uploads.
save_files() {
  coreutil setup backup /mnt/backups
  systemctl stop confd fleet etcd
  mkdir /mnt/{root,volumes}
  cp -RH --parents /etc/machine-id /etc/hosts /etc/default/fleet /root/pebble.pem /etc/systemd/system/{etcd,fleet}.service.d \
    /var/lib/{coreutil,etcd,fleet} /mnt/root
  cp -R /var/lib/docker/volumes/shop-data /mnt/volumes
}

cd /root
systemctl start docker
start_authority
./coreutil setup --address 127.0.0.1 --ingress --acme-url $authority
write_application
deploy 'first version'
deploy 'second version'
echo 'from the volume' >/var/lib/docker/volumes/shop-data/_data/note
write_token
save_answers
save_files
