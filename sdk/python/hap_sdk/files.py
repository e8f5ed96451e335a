"""Files and links in the inputs and outputs of tools and tasks."""

from __future__ import annotations

import base64
import os
import re
from dataclasses import dataclass
from typing import IO, Any, List, Mapping, Optional, Union
from urllib.parse import unquote

from . import _pydantic
from .records import Record


@dataclass(frozen=True)
class File:
    """A file or a link. Like an open binary file, it can stand anywhere in the input or output of a task or tool."""

    data: Optional[bytes]
    """The file's contents, or None for a link."""
    mime_type: Optional[str] = None
    """The media type, if it is known."""
    name: Optional[str] = None
    """The file name without any folder, if it is known."""
    link: Optional[str] = None
    """The URL of a link, or None for a file."""

    @classmethod
    def __get_pydantic_core_schema__(cls, _source: Any, _handler: Any) -> Any:
        return _pydantic.create_file_schema(cls)


class StoredFile(Record):
    """A file on the peer. Passing it to a task or tool copies no bytes through this program.

    With HAPClient, await ``read`` and ``save``, except in a plain handler. Otherwise they block.
    """

    size: int
    """The size in bytes."""
    mime_type: Optional[str]
    """The media type, if it is known."""
    name: Optional[str]
    """The name that the sender chose. Never use it as a path."""
    _transfers: Any = None

    def read(self) -> Any:
        """Return the contents as bytes."""
        return self._transfers.read(self)

    def save(self, target: Union[str, "os.PathLike[str]", IO[bytes]]) -> Any:
        """Write the contents to a binary stream, or to a path. A file there is replaced only by the whole contents."""
        return self._transfers.save(self, target)

    def __deepcopy__(self, _: Any) -> StoredFile:
        return self

    @classmethod
    def __get_pydantic_core_schema__(cls, _source: Any, _handler: Any) -> Any:
        return _pydantic.create_file_schema(cls)

    @classmethod
    def __get_pydantic_json_schema__(cls, _schema: Any, _handler: Any) -> Any:
        return dict(_pydantic.FILE_SCHEMA)


def files_of(result: Mapping[str, Any]) -> List[File]:
    """Return the links and the files that a result embeds for a model, up to 3 MB. A task's ``files`` has all its files."""
    return [_file_of(block) for block in result["blocks"] if block["type"] in ("resource", "resource_link", "image", "audio")]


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
