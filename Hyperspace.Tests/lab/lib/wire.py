"""Copies Ethernet frames between two TAP devices with delay and loss, for kernels without netem. Usage: wire.py TAP TAP SECONDS LOSS"""

import collections
import fcntl
import os
import random
import select
import struct
import sys
import time

TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x0002, 0x1000


def attach(name):
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TAP | IFF_NO_PI))
    return device


a, b, delay, loss = attach(sys.argv[1]), attach(sys.argv[2]), float(sys.argv[3]), float(sys.argv[4])
queue = collections.deque()
while True:
    for source in select.select([a, b], [], [], max(0, queue[0][0] - time.monotonic()) if queue else None)[0]:
        frame = os.read(source, 65536)
        if random.random() >= loss:
            queue.append((time.monotonic() + delay, b if source == a else a, frame))
    while queue and queue[0][0] <= time.monotonic():
        os.write(*queue.popleft()[1:])
