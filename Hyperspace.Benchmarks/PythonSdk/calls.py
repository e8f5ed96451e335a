"""Compares a call of the Python SDK with the same request through http.client on a kept connection. Requires Linux.

Usage: python3 calls.py --build FOLDER [--sdk FOLDER] [--calls N]
Prints the median of several rounds. Exits with code 1 if a client's CPU time, together with the peer's, exceeds 1.5 times that of http.client.
"""

from __future__ import annotations

import argparse
import asyncio
import http.client
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from urllib.parse import urlsplit

METHOD = "reputation.get"
ROUNDS = 7
WARM_UP_ROUNDS = 2
MAX_RATIO = 1.5


def get_cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def create_clients(data: Path, calls: int) -> dict[str, Callable[[], None]]:
    """Return a function for each client, which makes one round of calls."""
    from hap_sdk import HAPClient, SyncHAPClient

    sync_client, async_client = SyncHAPClient(data, connect_timeout=120), HAPClient(data)
    params = {"peerId": sync_client.node.info().peer_id}

    def run_plain() -> None:
        connection = http.client.HTTPConnection(urlsplit((data / "api-url").read_text().strip()).netloc)
        headers = {"Authorization": f"Bearer {(data / 'api-token').read_text().strip()}", "Content-Type": "application/json"}
        for number in range(calls):
            connection.request("POST", "/rpc", json.dumps({"jsonrpc": "2.0", "id": number, "method": METHOD, "params": params}).encode(), headers)
            if "result" not in (response := json.loads(connection.getresponse().read())):
                raise RuntimeError(response)
        connection.close()

    def run_sync() -> None:
        for _ in range(calls):
            sync_client.reputation.get(params["peerId"])

    async def run_async() -> None:
        for _ in range(calls):
            await async_client.reputation.get(params["peerId"])

    return {"http.client": run_plain, "SyncHAPClient": run_sync, "HAPClient": lambda: asyncio.run(run_async())}


def measure(run: Callable[[], None], peer: int) -> tuple[float, float, float]:
    """Return the CPU time of this process and of the peer, and the wall time."""
    own, other, wall = time.process_time(), get_cpu_seconds(peer), time.perf_counter()
    run()
    return time.process_time() - own, get_cpu_seconds(peer) - other, time.perf_counter() - wall


def report(clients: dict[str, Callable[[], None]], peer: int, calls: int) -> bool:
    """Alternate between the clients, so that all meet the same load. Returns whether the target is met."""
    rounds = [{name: measure(run, peer) for name, run in clients.items()} for _ in range(WARM_UP_ROUNDS + ROUNDS)][WARM_UP_ROUNDS:]
    print("| Client | Client's CPU time | Peer's CPU time | Wall time | CPU time at both ends, against http.client |\n|---|--:|--:|--:|--:|")
    ratios = {name: statistics.median(sum(times[name][:2]) / sum(times["http.client"][:2]) for times in rounds) for name in clients}
    for name, ratio in ratios.items():
        cells = [f"{1000 * statistics.median(times[name][column] for times in rounds) / calls:.3f} ms" for column in range(3)]
        print(f"| {name} | {' | '.join(cells)} | {ratio:.2f}x |")
    return max(ratios.values()) <= MAX_RATIO


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, required=True, help="Run the peer from this packed build or bin folder.")
    parser.add_argument("--sdk", type=Path, default=Path(__file__).parents[2] / "sdk/python", help="Use the SDK in this folder (default: this checkout's).")
    parser.add_argument("--calls", type=int, default=2000, help="Make this many calls in each round (default: 2000).")
    options = parser.parse_args()
    sys.path.insert(0, str(options.sdk))
    with tempfile.TemporaryDirectory() as home:
        data = Path(home, "data")
        command = [options.build / "hyperspace", "start", "--data", data, "--api-port", "0", "--listen", "/ip4/127.0.0.1/tcp/0", "--embedder", "none"]
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("HYPERSPACE_")}
        with subprocess.Popen(command, env={**inherited, "HOME": home, "HYPERSPACE_NETWORK": "off"}, stdout=subprocess.DEVNULL) as peer:
            try:
                return 0 if report(create_clients(data, options.calls), peer.pid, options.calls) else 1
            finally:
                peer.terminate()


if __name__ == "__main__":
    sys.exit(main())
