#!/usr/bin/env bash
# Linux NAT (connection tracking with nftables masquerade, seen on kernel 7.3) lets a SYN reach a listener through the
#   mapping of an abandoned dial, but does not deliver the listener's SYN-ACK.
# Expected: An outbound SYN opens the router for that pair of ports. If the router forwards the remote host's SYN, it
#   also forwards the response.
# Actual: The connection opens only while the socket that sent the first SYN exists. A listener on the same port responds
#   with a new sequence number, and the router classifies that as invalid. A failed ordinary dial from the listen port
#   can therefore defeat a later TCP hole punch.
# Source: tcp_in_window in net/netfilter/nf_conntrack_proto_tcp.c checks the SYN-ACK against the first SYN's sequence number.
# Needs root, iproute2, nftables and Python 3. All traffic stays in new network namespaces.
set -euo pipefail
if [ "${1:-}" != inside ]; then
  command -v nft >/dev/null && unshare --net --mount true 2>/dev/null || { echo 'Skipped: needs root and nftables.'; exit 0; }
  exec unshare --net --mount bash "$0" inside
fi
mount -t tmpfs tmpfs /run
for host in home remote; do ip netns add $host; ip link add $host type veth peer name eth0 netns $host; ip link set $host up; ip -n $host link set eth0 up; done
ip addr add 192.168.1.1/24 dev home; ip -n home addr add 192.168.1.10/24 dev eth0; ip -n home route add default via 192.168.1.1
ip addr add 192.0.2.1/24 dev remote; ip -n remote addr add 192.0.2.2/24 dev eth0
echo 1 > /proc/sys/net/ipv4/ip_forward
nft -f - <<'NFT'
table ip router {
  chain post { type nat hook postrouting priority srcnat; oifname "remote" masquerade; }
  chain forward { type filter hook forward priority 0; ct state invalid counter drop; }
}
NFT
# The remote host ignores a SYN until it has sent its own, as a second home router would.
ip netns exec remote nft 'table ip door { chain in { type filter hook input priority 0; tcp flags == syn ct state new drop; }; }'
cat > /run/try.py <<'PY'
import ctypes, os, select, socket, subprocess
def bound(host, port):
    assert ctypes.CDLL(None).setns(os.open(f'/run/netns/{host}', os.O_RDONLY), 0) == 0
    s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1); s.bind(('', port)); s.setblocking(False)
    return s
connects = lambda s, seconds: bool(select.select([], [s], [], seconds)[1]) and s.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0
for port, abandon in ((4001, False), (4002, True)):
    listener, dial = bound('home', port), bound('home', port)
    listener.listen(); dial.connect_ex(('192.0.2.2', port)); assert not connects(dial, 0.3)
    if abandon: dial.close()
    remote = bound('remote', port); remote.connect_ex(('192.0.2.1', port))
    print('first dial', 'closed:' if abandon else 'open:', 'connected' if connects(remote, 4) else 'timed out')
print('SYN reached the listener:', b'4002' in subprocess.check_output('ip netns exec home ss -Htn state syn-recv'.split()))
PY
diff - <(python3 /run/try.py; nft list chain ip router forward | grep -q 'packets [1-9]' && echo 'the router saw invalid packets') <<'SEEN' && echo 'Seen again.'
first dial open: connected
first dial closed: timed out
SYN reached the listener: True
the router saw invalid packets
SEEN
