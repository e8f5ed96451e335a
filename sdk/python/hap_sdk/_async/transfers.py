"""Uploads and downloads files in pieces, so that no file is held in memory."""

from __future__ import annotations

import base64
import io
import os
import re
import threading
from contextlib import nullcontext
from typing import IO, TYPE_CHECKING, Any, Dict, List, Mapping, Optional, Union, cast
from weakref import WeakSet

from .. import _rpc as rpc
from ..errors import HAPError
from ..files import File, StoredFile
from .io import result_for_handler

if TYPE_CHECKING:
    from .calls import Caller

Source = Union[str, "os.PathLike[str]", bytes, IO[bytes]]

_PIECE_BYTES = 360 * 1024
_MAX_UPLOADS = 16
_MAX_UPLOAD_RETRIES = 2
_MAX_DEPTH = 64
_SENDS_FILES = ("recursive.run", "recursive.answer", "tool.invoke")
# Only these methods return references that the peer has checked.
_RETURNS_FILES = re.compile(r"recursive\.(?!plan)\w+|tool\.(invoke|recover|serve)")


class FilesMixin:
    """The files namespace."""

    _caller: Caller

    async def upload(self, source: Source, *, name: Optional[str] = None, mime_type: Optional[str] = None) -> StoredFile:
        """Store a path's file, bytes or a whole binary stream on the peer, so that many calls can use one upload.

        name: The file's name. Default: the last part of the path.
        mime_type: The media type. Default: derived from the name.
        """
        return await self._caller.transfers.upload(source, name, mime_type)

    def open(self, reference: Mapping[str, Any]) -> StoredFile:
        """Return the file for a reference that your program has saved as JSON. Never pass a reference from untrusted text."""
        return self._caller.transfers.bind(reference)


class Transfers:
    """Converts between a program's files and the references that the peer exchanges."""

    def __init__(self, caller: Caller) -> None:
        self._caller = caller
        self._read_streams: WeakSet[Any] = WeakSet()
        self._seeking = threading.Lock()

    def bind(self, reference: Mapping[str, Any]) -> StoredFile:
        file = StoredFile({key: reference[key] for key in ("$file", "size", "mimeType", "name") if key in reference})
        file._transfers = self
        return file

    def receive(self, method: str, value: Any) -> Any:
        """Turn the references in a method's result or notification into files."""
        return self._bind_all(value) if _RETURNS_FILES.fullmatch(method) else value

    async def send(self, method: str, params: Dict[str, Any]) -> Dict[str, Any]:
        """Upload the files in a method's parameters. Paths and bytes are files only in ``files``."""
        if method not in _SENDS_FILES:
            return params
        if isinstance(params.get("files"), (list, tuple)):
            params["files"] = [await self.upload(file) if _is_path_or_bytes(file) else file for file in cast(List[Any], params["files"])]
        return await self._upload_all(params, {})

    async def send_result(self, result: Any) -> Any:
        """Upload the files in a handler's result, and close its streams. Bytes are a file at the top, or in a list there."""
        streams: Dict[Any, StoredFile] = {}
        if isinstance(result, list):
            result = [File(item) if isinstance(item, bytes) else item for item in cast(List[Any], result)]
        uploaded = await self._upload_all(File(result) if isinstance(result, bytes) else result, streams)
        for stream in streams:
            stream.close()
        return uploaded

    async def upload(self, source: Any, name: Optional[str] = None, mime_type: Optional[str] = None) -> StoredFile:
        """The peer keeps only a few uploads open. After a restart it has lost the earlier pieces, so the upload starts again."""
        async with self._caller._line("uploads", _MAX_UPLOADS):
            for _ in range(_MAX_UPLOAD_RETRIES):
                try:
                    return await self._send_pieces(source, name, mime_type)
                except HAPError as error:
                    if error.code != "CONFLICT" or not (_is_path_or_bytes(source) or source.seekable()):
                        raise
            return await self._send_pieces(source, name, mime_type)

    async def _send_pieces(self, source: Any, name: Optional[str], mime_type: Optional[str]) -> StoredFile:
        if _is_path_or_bytes(source):
            with io.BytesIO(source) if isinstance(source, bytes) else open(source, "rb") as stream:
                return await self._send_pieces(stream, name, mime_type)
        path = getattr(source, "name", None)
        upload = {"uploadId": rpc.new_id(), "name": name or (os.path.basename(path) if isinstance(path, str) else None), "mimeType": mime_type}
        if source in self._read_streams:
            raise ValueError("The stream was already read. To send a file several times, pass the result of files.upload.")
        if not source.seekable():
            self._read_streams.add(source)
        offset, piece = 0, self._read_at(source, 0)
        if not isinstance(piece, bytes):
            raise TypeError("A file's stream must return bytes. Open it with the mode 'rb'.")
        while True:
            following = self._read_at(source, offset + len(piece))
            written = await self._caller.call("files.write", {**upload, "offset": offset, "data": piece, "last": not following})
            if not following:
                return self.bind(written["file"])
            offset, piece = offset + len(piece), following

    def read(self, file: StoredFile) -> Any:
        return result_for_handler(self._read(file))

    def save(self, file: StoredFile, target: Any) -> Any:
        return result_for_handler(self._save(file, target))

    def _read_at(self, source: Any, offset: int) -> Any:
        # A stream may have just been written, and concurrent calls may share it.
        with self._seeking if source.seekable() else nullcontext():
            if source.seekable():
                source.seek(offset)
            return source.read(_PIECE_BYTES)

    async def _read(self, file: StoredFile) -> bytes:
        content = io.BytesIO()
        await self._save(file, content)
        return content.getvalue()

    async def _save(self, file: StoredFile, target: Any) -> None:
        if _is_path_or_bytes(target):
            with open(target, "wb") as stream:
                return await self._save(file, stream)
        offset = 0
        while offset < file.size:
            piece = base64.b64decode((await self._caller.call("files.read", {"file": file, "offset": offset}))["data"])
            target.write(piece)
            offset += len(piece)

    def _bind_all(self, value: Any) -> Any:
        if isinstance(value, list):
            return [self._bind_all(item) for item in cast(List[Any], value)]
        if not isinstance(value, dict):
            return value
        members = cast(Dict[str, Any], value)
        return self.bind(members) if _is_reference(members) else {name: self._bind_all(member) for name, member in members.items()}

    async def _upload_all(self, value: Any, streams: Dict[Any, StoredFile], depth: int = 0) -> Any:
        if value is None or isinstance(value, (str, int, float, StoredFile)):
            return value
        if depth > _MAX_DEPTH:
            raise ValueError(f"The value is circular, or has more than {_MAX_DEPTH} levels.")
        if isinstance(value, File):
            link = {"$link": value.link, "mimeType": value.mime_type, "name": value.name}
            return link if value.data is None else await self.upload(bytes(value.data), value.name, value.mime_type)
        if isinstance(value, io.IOBase):
            streams[value] = streams.get(value) or await self.upload(value)
            return streams[value]
        if isinstance(value, (list, tuple)):
            return [await self._upload_all(item, streams, depth + 1) for item in cast(List[Any], value)]
        if not isinstance(value, dict):
            return await self._upload_all(rpc._to_json(value), streams, depth + 1)
        members = cast(Dict[str, Any], value)
        # Parsed text, such as a model's answer, could otherwise name any file that this client may read.
        if _is_reference(members):
            raise TypeError("A plain dict with '$file' is not sent. Pass the StoredFile itself, or files.open(reference).")
        return {name: await self._upload_all(member, streams, depth + 1) for name, member in members.items()}


def _is_path_or_bytes(value: Any) -> bool:
    return isinstance(value, (str, bytes, os.PathLike))


def _is_reference(members: Mapping[str, Any]) -> bool:
    return isinstance(members.get("$file"), str) and re.fullmatch("[0-9a-f]{64}", members["$file"]) is not None
