"""Streams files to and from the peer, so that no file is held in memory."""

from __future__ import annotations

import io
import json
import os
import re
import shutil
import threading
from contextlib import contextmanager, nullcontext, suppress
from typing import IO, TYPE_CHECKING, Any, Awaitable, Callable, Dict, Generator, Iterator, List, Mapping, Optional, TypeVar, Union, cast
from weakref import WeakSet

from .. import _rpc as rpc
from .._http import Address, NoResponse
from .._json import LongDecimal
from ..errors import HAPError
from ..files import File, StoredFile
from .exchange import receive_file, send_file
from .io import result_for_handler

if TYPE_CHECKING:
    from .calls import Caller

T = TypeVar("T")
Source = Union[str, "os.PathLike[str]", bytes, IO[bytes]]

_PIECE_BYTES = 1 << 18
# The peer stops reading beyond this size, which would look like an outage.
_MAX_BYTES = 2_000_000_000
_MAX_FALSE_SIZE = 1 << 16
_MAX_UPLOADS = 16
_MAX_DEPTH = 64
_SENDS_FILES = ("recursive.run", "recursive.answer", "tool.invoke", "micropayments.fetch")
# Only these methods return references that the peer has checked.
_RETURNS_FILES = re.compile(r"recursive\.(?!plan)\w+|tool\.(invoke|recover|serve)|micropayments\.fetch|bridge\.settleMPP")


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
        """Upload the files in a method's parameters. Paths and bytes are files only in ``files``, and bytes or a Path also as a ``body``."""
        if method not in _SENDS_FILES:
            return params
        if isinstance(params.get("body"), (bytes, bytearray, os.PathLike)):
            params["body"] = await self.upload(params["body"])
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
        """After a lost connection the upload starts again, unless its stream cannot seek."""
        # The peer keeps only a few uploads open.
        async with self._caller._line("uploads", _MAX_UPLOADS):
            if not _is_path_or_bytes(source):
                return await self._upload_stream(source, name, mime_type)
            with io.BytesIO(source) if isinstance(source, (bytes, bytearray)) else open(source, "rb") as stream:
                return await self._upload_stream(stream, name, mime_type)

    async def _upload_stream(self, source: Any, name: Optional[str], mime_type: Optional[str]) -> StoredFile:
        path = getattr(source, "name", None)
        name = name or (os.path.basename(path) if isinstance(path, str) else None)
        if source in self._read_streams:
            raise ValueError("The stream was already read. To send a file several times, pass the result of files.upload, or a stream that can seek.")
        size = self._measure(source)

        async def send(address: Address) -> bytes:
            if source in self._read_streams:
                raise HAPError("CONNECTION_LOST", "The upload of a stream that cannot seek was interrupted. Upload it again.")
            return await send_file(address, name, mime_type, size, self._read_pieces(source, size))

        return self.bind(json.loads(await self._transfer(send)))

    def _measure(self, source: Any) -> Optional[int]:
        """Return a stream's size, or None if it is unknown. The files of a kernel state a small size that is false."""
        with self._seeking, suppress(OSError):
            size = source.seek(0, os.SEEK_END) if source.seekable() else 0
            return size if size > _MAX_FALSE_SIZE or isinstance(source, io.BytesIO) else None
        return None

    def _read_pieces(self, source: Any, size: Optional[int]) -> Iterator[bytes]:
        if not source.seekable():
            self._read_streams.add(source)
        offset = 0
        while (piece := self._read_at(source, offset)) != b"":
            if not isinstance(piece, bytes):
                raise TypeError("A file's stream must return bytes. Open it with the mode 'rb'.")
            offset += len(piece)
            if offset > _MAX_BYTES:
                raise HAPError("TOO_LARGE", f"A file can have at most {_MAX_BYTES} bytes. Send a link.")
            if size is not None and offset > size:
                break
            yield piece
        if size not in (None, offset):
            raise ValueError("The file changed during its upload. Upload it again.")

    async def _transfer(self, attempt: Callable[[Address], Awaitable[T]]) -> T:
        try:
            return await self._caller.with_retries(attempt, is_retryable=True, is_transfer=True)
        except NoResponse as error:
            raise HAPError(error.code, error.advice) from error.__cause__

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
            with _replace(os.fsdecode(target)) as stream:
                return await self._save(file, stream)
        offset = 0

        def write(piece: bytes) -> None:
            nonlocal offset
            offset += len(piece)
            # An unbuffered stream may take only a part.
            while isinstance(written := target.write(piece), int) and isinstance(target, io.RawIOBase) and written < len(piece):
                piece = piece[written:]

        await self._transfer(lambda address: receive_file(address, file["$file"], file.size, offset, write))
        if offset != file.size:
            raise HAPError("NOT_FOUND", f"The file has {offset} bytes, but its reference states {file.size}. Pass the reference unchanged.")

    def _bind_all(self, value: Any) -> Any:
        if isinstance(value, list):
            return [self._bind_all(item) for item in cast(List[Any], value)]
        if not isinstance(value, dict):
            return value
        members = cast(Dict[str, Any], value)
        return self.bind(members) if _is_reference(members) else {name: self._bind_all(member) for name, member in members.items()}

    async def _upload_all(self, value: Any, streams: Dict[Any, StoredFile], depth: int = 0) -> Any:
        if value is None or isinstance(value, (str, int, float, LongDecimal, StoredFile)):
            return value
        if depth > _MAX_DEPTH:
            raise ValueError(f"The value is circular, or has more than {_MAX_DEPTH} levels.")
        if isinstance(value, File):
            link = {"$link": value.link, "mimeType": value.mime_type, "name": value.name}
            return link if value.data is None else await self.upload(bytes(value.data), value.name, value.mime_type)
        # A NamedTemporaryFile only wraps its stream.
        if isinstance(value, io.IOBase) or (hasattr(value, "readinto") and hasattr(value, "seekable")):
            streams[value] = streams.get(value) or await self.upload(value)
            return streams[value]
        if isinstance(value, (list, tuple)):
            return [await self._upload_all(item, streams, depth + 1) for item in cast(List[Any], value)]
        if not isinstance(value, dict):
            return await self._upload_all(rpc.to_data(value), streams, depth + 1)
        members = cast(Dict[str, Any], value)
        # Parsed text, such as a model's answer, could otherwise name any file that this client may read.
        if _is_reference(members):
            raise TypeError("A plain dict with '$file' is not sent. Pass the StoredFile itself, or files.open(reference).")
        return {rpc.to_key(name): await self._upload_all(member, streams, depth + 1) for name, member in members.items()}


@contextmanager
def _replace(path: str) -> Generator[IO[bytes], None, None]:
    """Open a file for writing, so that a failure leaves the earlier one. A link, a pipe or a device is written in place."""
    is_special = os.path.islink(path) or (os.path.exists(path) and not os.path.isfile(path))
    partial = path if is_special else os.path.join(os.path.dirname(path), f".{rpc.new_id()}.partial")
    try:
        with open(partial, "wb") as stream:
            if not is_special and os.path.exists(path):
                shutil.copymode(path, partial)
            yield stream
        if not is_special:
            os.replace(partial, path)
    finally:
        if not is_special and os.path.exists(partial):
            os.remove(partial)


def _is_path_or_bytes(value: Any) -> bool:
    return isinstance(value, (str, bytes, bytearray, os.PathLike))


def _is_reference(members: Mapping[str, Any]) -> bool:
    return isinstance(members.get("$file"), str) and re.fullmatch("[0-9a-f]{64}", members["$file"]) is not None
