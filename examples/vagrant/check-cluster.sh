#!/bin/sh
# Waits until fleet knows all three machines, and fails after two minutes. Vagrant runs this script as root on the last machine.
set -eu
deadline=$(($(date +%s) + 120))

while [ "$(date +%s)" -lt "$deadline" ]; do
  machines=$(timeout 20 /opt/bin/fleetctl list-machines --no-legend 2>/dev/null | wc -l)
  if [ "$machines" -ge 3 ]; then
    echo "The cluster has $machines machines."
    exit 0
  fi
  sleep 1
done

cat >&2 <<TEXT
check-cluster.sh: after two minutes, the cluster has $machines of 3 machines. The last messages on $(hostname):
$(for unit in user-data etcd fleet; do journalctl --boot --quiet --lines 5 --unit $unit; done)

If 'vagrant status' shows a stopped machine, run 'vagrant up'.
A discovery token must be unused, and your firewall must let the machines reach its service.
To start again, run 'vagrant destroy --force', prepare.sh with a new token or none, and 'vagrant up'.
TEXT
exit 1
