#!/usr/bin/env python3
"""Runs the demo in a pseudo-terminal and renders its output to docs/images/demo.svg.

Requires Rich: apt install python3-rich, or pip install rich.
"""

import fcntl
import os
import pty
import re
import struct
import subprocess
import sys
import termios
from pathlib import Path

from rich.console import Console
from rich.text import Text

ROOT = Path(__file__).resolve().parents[2]
BUILD = ["dotnet", "build", "Hyperspace.Host", "-v", "q"]
DEMO = ["dotnet", "Hyperspace.Host/bin/Debug/net11.0/hyperspace.dll", "demo"]
ROWS, COLUMNS = 60, 124

# Rich's default template loads a web font, which browsers block when an SVG is embedded as an image.
FORMAT = """<svg viewBox="0 0 {width} {height}" xmlns="http://www.w3.org/2000/svg">
<style>
.{unique_id}-matrix {{ font: {char_height}px Menlo, Consolas, "DejaVu Sans Mono", monospace }}
.{unique_id}-title {{ font: bold 18px sans-serif }}
{styles}
</style>
<defs>{lines}</defs>
{chrome}
<g transform="translate({terminal_x}, {terminal_y})">
{backgrounds}
<g class="{unique_id}-matrix">
{matrix}
</g>
</g>
</svg>
"""


def run() -> str:
    """Run the demo and return its terminal output, including color codes."""
    subprocess.run(BUILD, cwd=ROOT, check=True, stdout=sys.stderr)
    reader, terminal = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", ROWS, COLUMNS, 0, 0))
    environment = {**os.environ, "TERM": "xterm-256color", "COLORTERM": "truecolor"}
    with subprocess.Popen(DEMO, cwd=ROOT, env=environment, stdin=terminal, stdout=terminal, stderr=terminal) as demo:
        os.close(terminal)
        output = bytearray()
        while True:
            try:
                output += os.read(reader, 65536)
            except OSError:  # Linux raises EIO when the child closes the terminal.
                break
    if demo.returncode != 0:
        sys.exit(f"The demo exited with code {demo.returncode}:\n{output.decode()}")
    modes = re.compile(r"\x1b(=|>|\[\?\d+[hl])")  # keypad and cursor mode sequences, which print nothing
    return modes.sub("", output.decode()).replace("\r\n", "\n").strip("\n")


console = Console(width=COLUMNS, record=True, file=open(os.devnull, "w"))
console.print(Text.from_ansi("$ hyperspace demo\n" + run()))
console.save_svg(str(ROOT / "docs" / "images" / "demo.svg"), title="hyperspace demo", code_format=FORMAT, font_aspect_ratio=0.602)
