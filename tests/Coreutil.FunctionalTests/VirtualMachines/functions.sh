# shellcheck shell=sh
# The functions that every script of the emulated machine has.

# unit NAME SETTING …: writes a service to /units.
unit() {
  file=/units/$1.service
  shift
  printf '%s\n' '[Service]' "$@" >"$file"
}

# eventually COMMAND: repeats a command until it succeeds. The last try, after a minute or more, shows its output.
eventually() {
  for _ in $(seq 120); do
    if (eval "$1") >/dev/null 2>&1; then
      break
    fi
    sleep 0.5
  done
  (eval "$1") >&2
}

# container NAME COMMAND: starts a container as Docker does, in the background. Its top group is /sys/fs/cgroup/NAME of the machine.
container() {
  mkdir -p "/sys/fs/cgroup/$1"
  echo '+cpu +memory +pids' >/sys/fs/cgroup/cgroup.subtree_control
  # shellcheck disable=SC2016 # The shells of the container replace the arguments.
  /opt/unshare --pid --fork --mount-proc sh -ec '
    echo 0 >"/sys/fs/cgroup/$0/cgroup.procs"
    exec /opt/unshare --cgroup sh -ec "umount /sys/fs/cgroup; mount -t cgroup2 cgroup2 /sys/fs/cgroup; $1"' "$1" "$2" >"/tmp/$1.log" 2>&1 &
}

# groups_of NAME: prints the cgroups of a container that have processes. Their paths begin with a dot, and lack the ID of unitd.
groups_of() (
  cd "/sys/fs/cgroup/$1" || exit
  find . -name cgroup.procs -exec grep -l . {} + | sed 's|/cgroup.procs||; s|unitd-[0-9a-f]\{12\}|unitd-ID|' | sort
)

# end_group NAME: kills all processes below /sys/fs/cgroup/NAME.
end_group() { echo 1 >"/sys/fs/cgroup/$1/cgroup.kill"; }
