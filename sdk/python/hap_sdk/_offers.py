"""The open offers and workers of all clients in this process."""

from __future__ import annotations

import logging
import threading
from typing import Tuple
from weakref import WeakKeyDictionary

_log = logging.getLogger("hap_sdk")
_lock = threading.Lock()
# The tool ID and the client of each offer.
_open: WeakKeyDictionary[object, Tuple[str, int]] = WeakKeyDictionary()


def add_offer(offer: object, tool_id: str, client: object) -> None:
    """Record an offer, and warn if its name is already served, as when a notebook's cell runs again."""
    with _lock:
        clients = {other for name, other in _open.values() if name == tool_id}
        _open[offer] = tool_id, id(client)
    if clients - {id(client)}:
        _log.warning("This process already serves %s with another client, whose handler keeps a share of the work. Close that client or its offer.", tool_id)
    elif clients:
        _log.warning("This process already serves %s. The new handler replaces the earlier one.", tool_id)


def remove_offer(offer: object) -> None:
    with _lock:
        _open.pop(offer, None)
