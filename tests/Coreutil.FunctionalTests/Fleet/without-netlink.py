"""without-netlink.py PROGRAM ARGUMENT …: runs a program that cannot watch the host's interfaces and addresses.

Chromium aborts its requests whenever an address comes or goes, and other tests add networks to the host all the time. It has no option
against that. But if it gets no routing socket, it assumes that it is online and that nothing changes.
"""

import errno
import os
import socket
import sys

import seccomp

is_netlink = seccomp.Arg(0, seccomp.EQ, socket.AF_NETLINK)
is_routing = seccomp.Arg(2, seccomp.EQ, socket.NETLINK_ROUTE)

rules = seccomp.SyscallFilter(seccomp.ALLOW)
rules.add_rule(seccomp.ERRNO(errno.EAFNOSUPPORT), "socket", is_netlink, is_routing)
rules.load()
os.execv(sys.argv[1], sys.argv[1:])
