"""Locates and starts the local peer."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
import tempfile
import threading
from pathlib import Path
from typing import Optional, Sequence, Union

from .errors import HAPError
from ._http import Address, NoResponse


class DataDirectory:
    """Reads a peer's API address from its data directory. The peer may stop, restart or change its port at any time."""

    def __init__(self, path: Union[str, "os.PathLike[str]", None] = None) -> None:
        self.path = Path(path or os.environ.get("HYPERSPACE_DATA") or "~/.hyperspace").expanduser().absolute()
        self._url_file = str(self.path / "api-url")
        self._token_file = str(self.path / "api-token")
        self._socket_file = str(self.path / "api.sock")

    def address(self) -> Address:
        """Return the peer's current address. Raises NoResponse if no peer is running."""
        try:
            url = _read_text(self._url_file)
            token = _read_text(self._token_file)
        except FileNotFoundError:
            advice = f"No peer is running in {self.path}. Run 'hyperspace start', or use HAPClient(autostart=True)."
            raise NoResponse(advice) from None
        except OSError as error:
            raise HAPError("NO_PEER", f"Cannot read the peer's api-url or api-token file: {error}.") from error
        if not url or not token:
            raise NoResponse(f"The peer in {self.path} is starting and has not written its address yet.", is_starting=True)
        return Address.of(url, token, self._socket_file)


# Every call reads two files, and a buffered text stream takes much longer to open than they take to read.
def _read_text(path: str) -> str:
    with open(path, "rb", buffering=0) as file:
        return file.readall().decode()


_MAX_SOCKET_PATH_BYTES = 103
_MAX_OPEN_FILES = 8192


def connect_unix(path: Optional[str]) -> Optional[socket.socket]:
    """Connect to a Unix domain socket without blocking. Returns None if it is unavailable, because the peer may still serve its port."""
    if sys.platform == "win32" or path is None:
        return None
    connection = socket.socket(socket.AF_UNIX)
    _raise_file_limit(connection.fileno())
    connection.setblocking(False)
    try:
        if len(os.fsencode(path)) <= _MAX_SOCKET_PATH_BYTES:
            connection.connect(path)
        else:
            with tempfile.TemporaryDirectory() as private:
                os.symlink(path, f"{private}/api.sock")
                connection.connect(f"{private}/api.sock")
        return connection
    except OSError:
        connection.close()
        return None


def _raise_file_limit(descriptor: int) -> None:
    """Double the soft limit of open files once half of it is in use. Each call has a connection, and macOS allows only 256 by default."""
    if sys.platform != "win32":
        import resource

        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        wanted = min(2 * soft, _MAX_OPEN_FILES, 2 * soft if hard == resource.RLIM_INFINITY else hard)
        if 2 * descriptor > soft and wanted > soft:
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def working_folder() -> Optional[str]:
    """Return the working directory, or None if it contains the home directory or no longer exists."""
    try:
        current = os.getcwd()
        return current if os.path.relpath(Path.home(), current).split(os.sep)[0] == os.pardir else None
    except (OSError, ValueError, RuntimeError):  # The directory was deleted or is on another drive, or there is no home directory.
        return None


# The exit code of "hyperspace start" when another peer is using the data directory.
ALREADY_RUNNING_EXIT_CODE = 3


class PeerProcess:
    """Runs a peer as a separate process, which outlives this process unless it is stopped."""

    def __init__(self, data: DataDirectory, command: Sequence[str], options: Sequence[str]) -> None:
        self._data, self._command, self._options = data, command, options
        self._process: Optional[subprocess.Popen[bytes]] = None
        self._log_start = 0
        self._was_ready = False
        self._lock = threading.Lock()

    def ensure(self) -> None:
        """Start the peer unless it is already starting. Raises HAPError if startup failed."""
        with self._lock:
            if self._process is None or (self._was_ready and not self.is_running()):
                self._start()
            elif not self.is_running():
                # If another peer is using the data directory, wait for that peer to finish starting.
                if self._process.returncode != ALREADY_RUNNING_EXIT_CODE:
                    output = self._stderr_tail()
                    self._process = None
                    raise HAPError("NO_PEER", f"'{' '.join(self._command)} start' failed: {output or 'no error output.'}")

    def mark_ready(self) -> None:
        """Record that the peer has responded, so that it is restarted if it exits later."""
        self._was_ready = True

    def is_running(self) -> bool:
        """Return whether the process started by this object is running."""
        return self._process is not None and self._process.poll() is None

    def stop(self) -> None:
        """Ask the peer to shut down gracefully."""
        if self._process is not None:
            self._process.terminate()

    def kill(self) -> None:
        """Kill the peer immediately."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()

    @property
    def _log(self) -> Path:
        return self._data.path / "start.log"

    def _start(self) -> None:
        self._data.path.mkdir(mode=0o700, parents=True, exist_ok=True)
        with self._log.open("ab") as log:
            self._log_start = log.tell()
            self._was_ready = False
            try:
                self._process = subprocess.Popen(
                    [*self._command, "start", "--autostart", "--data", str(self._data.path), *self._options],
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.DEVNULL,
                    stderr=log,
                    start_new_session=True,
                )
            except OSError as error:
                raise HAPError(
                    "NO_PEER",
                    f"No peer is running in {self._data.path}, and '{self._command[0]}' cannot be started ({error.strerror}). "
                    "Add 'hyperspace' to the PATH, or pass its path: HAPClient(autostart=True, command='/path/to/hyperspace').",
                ) from error

    def _stderr_tail(self) -> str:
        """Return the last 1000 characters of the process's standard error."""
        with self._log.open("rb") as log:
            log.seek(self._log_start)
            return log.read().decode("utf-8", "replace").strip()[-1000:]
