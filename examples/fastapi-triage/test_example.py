"""Runs the service and the batch against an isolated peer. Run it with: python -m unittest"""

import json
import os
import socket
import subprocess
import sys
import unittest
from urllib.request import ProxyHandler, Request, build_opener

from hap_sdk.testing import TestPeer


class ExampleTests(unittest.TestCase):
    def test_batch_is_routed_and_its_correction_reaches_the_web_service(self) -> None:
        peer = self.enterContext(TestPeer())
        env = {**os.environ, "HYPERSPACE_DATA": str(peer.data)}
        # A request waits at this socket until the service has started.
        with socket.create_server(("127.0.0.1", 0)) as listener:
            url = f"http://127.0.0.1:{listener.getsockname()[1]}/reports"
            command = [sys.executable, "-m", "uvicorn", "service:app", "--fd", str(listener.fileno())]
            service = self.enterContext(subprocess.Popen(command, env=env, pass_fds=[listener.fileno()]))
        self.addCleanup(service.terminate)

        def post_voucher() -> object:
            request = Request(url, b'{"customer": "Ana", "text": "My voucher expired."}', {"Content-Type": "application/json"})
            with build_opener(ProxyHandler({})).open(request, timeout=120) as response:
                return json.load(response)

        self.assertEqual({"queue": "shipping", "text": "Dear Ana, our shipping team has your report."}, post_voucher())

        batch = subprocess.run([sys.executable, "batch.py"], env=env, input="bells\nrepairs\n", capture_output=True, text=True, timeout=120)
        self.assertEqual(0, batch.returncode, batch.stderr)
        self.assertRegex(batch.stderr, r"63/63 .*asking=1, failed=1")
        for line in (
            "Which queue handles 'The bell is too quiet.'? Choose one of billing, shipping, repairs.",
            "Routed: {'billing': 20, 'repairs': 21, 'shipping': 21}",
            "Failed: TOOL_FAILED: Invalid input: $.text is missing.",
            "Voucher before the correction: shipping",
            "Voucher after the correction: billing",
        ):
            self.assertIn(line, batch.stdout)

        self.assertEqual({"queue": "billing", "text": "Dear Ana, our billing team has your report."}, post_voucher())
