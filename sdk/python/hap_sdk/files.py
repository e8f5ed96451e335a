"""Files and links in the results of tools and tasks."""

from __future__ import annotations

import base64
import re
from dataclasses import dataclass
from typing import Any, Dict, List, Mapping, Optional, cast
from urllib.parse import quote, unquote


@dataclass(frozen=True)
class File:
    """A file or a link. An offered function or a task handler can return a File, or a list of Files and strings."""

    data: Optional[bytes]
    """The file's contents, or None for a link."""
    mime_type: Optional[str] = None
    """The media type, if it is known."""
    name: Optional[str] = None
    """The file name without any folder, if it is known."""
    link: Optional[str] = None
    """The URL of a link, or None for a file."""

    def to_block(self) -> Dict[str, Any]:
        """Convert the file to an MCP content block."""
        mime_type = self.mime_type or "application/octet-stream"
        if self.data is None:
            return {"type": "resource_link", "uri": self.link, "name": self.name or self.link, "mimeType": mime_type}
        uri = "file:///" + quote(self.name or "result", safe="")
        return {"type": "resource", "resource": {"uri": uri, "mimeType": mime_type, "blob": base64.b64encode(self.data).decode()}}


def files_of(result: Mapping[str, Any]) -> List[File]:
    """Return the files and links in the result of a tool or task."""
    return [_file_of(block) for block in result["blocks"] if block["type"] in ("resource", "resource_link", "image", "audio")]


def blocks_of(result: Any) -> Optional[List[Dict[str, Any]]]:
    """Convert a function's result to MCP content blocks if it is a file, or a list of files and strings. Returns None for any other result."""
    items = cast(List[Any], result) if isinstance(result, list) else [result]
    parts = [File(item) if isinstance(item, bytes) else item for item in items]
    if not any(isinstance(part, File) for part in parts) or not all(isinstance(part, (File, str)) for part in parts):
        return None
    return [part.to_block() if isinstance(part, File) else {"type": "text", "text": part} for part in parts]


def _file_of(block: Mapping[str, Any]) -> File:
    file: Mapping[str, Any] = block.get("resource") or block
    uri: str = file.get("uri") or ""
    # A URI with the scheme "ni" holds a hash instead of a name.
    path: str = block.get("name") or ("" if uri.startswith("ni:") else unquote(re.split("[/:]", re.split("[?#]", uri)[0])[-1]))
    name = re.split(r"[/\\]", path)[-1] or None
    if block["type"] == "resource_link":
        return File(None, file.get("mimeType"), name, uri)
    data = file["text"].encode() if "text" in file else base64.b64decode(file.get("blob") or file.get("data") or "")
    return File(data, file.get("mimeType"), name)
