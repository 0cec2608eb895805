#!/bin/sh
# Installs coreutil on a new Flatcar machine, and applies the user-data now and at each boot. Vagrant or Ignition runs this script as root.
set -eu
cd "$(dirname "$0")"
chown -R core: .

# The user-data replaces Flatcar's etcdctl and starts the services, so the installer's advice on both would mislead.
PATH=/opt/bin:$PATH ./install.sh . >/dev/null

# The default route of a virtual machine has the same address on all machines. The cluster needs the address in the private network.
address=$(ip -4 -o address show to 172.17.8.0/24 | awk '{ sub("/.*", "", $4); print $4; exit }')
[ -n "$address" ] || { echo "provision.sh: this machine has no address in 172.17.8.0/24" >&2; exit 1; }

install -D -m 600 user-data /var/lib/coreos-cloudinit/user-data
cat >/etc/systemd/system/user-data.service <<UNIT
[Unit]
Description=Apply the user-data of this machine
Wants=network-online.target
After=network-online.target

[Service]
Environment=COREOS_PRIVATE_IPV4=$address COREOS_PUBLIC_IPV4=$address
# Vagrant sets up the private network after the boot.
ExecStart=/bin/sh -c 'until ip -o address show to $address | grep -q .; do sleep 1; done; \\
  exec /opt/bin/coreos-cloudinit --from-file /var/lib/coreos-cloudinit/user-data'
RemainAfterExit=yes

[Install]
WantedBy=multi-user.target
UNIT

# The command returns at once. etcd waits for the other machines, and Vagrant creates them only after this one.
systemctl enable --now user-data.service
