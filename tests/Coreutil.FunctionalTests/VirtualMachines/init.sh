#!/bin/sh
# The first process of the emulated machine. It reads one script in Base64 from each line of the console, and answers with one line:
# "answer", the exit code, the standard output and the standard error, both in Base64.
export PATH=/usr/bin
busybox mount -t proc proc /proc
busybox --install -s /usr/bin
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs /run
mount -t tmpfs tmpfs /tmp
echo 'root:x:0:0::/root:/bin/sh
ann:x:1000:1000::/home/ann:/bin/sh
nobody:x:65534:65534::/:/bin/false' >/etc/passwd
echo 'root:x:0:
staff:x:50:
ann:x:1000:
nogroup:x:65534:' >/etc/group
echo 127.0.0.1 localhost >/etc/hosts
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
hostname guest
ip link set lo up
coreutil --install /usr/bin
stty raw -echo
printf '\nanswer,0,,\n'
# busybox's read drops the beginning of a line when an orphan ends meanwhile.
while line=$(head -n 1); do
  rm -f /run/script /run/output /run/error
  echo "$line" | base64 -d >/run/script
  sh -ec '. /etc/functions.sh; . /run/script' </dev/null >/run/output 2>/run/error
  printf '\nanswer,%s,%s,%s\n' $? "$(base64 -w 0 /run/output)" "$(base64 -w 0 /run/error)"
done
