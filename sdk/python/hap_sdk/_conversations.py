"""Recognizes the runs of one conversation, also if a request omits its first messages."""

from __future__ import annotations

import hashlib
import re
import string
import threading
from dataclasses import dataclass
from typing import Any, Dict, List, NamedTuple, Optional, Sequence, cast

_HASH_PREFIX = "hash:"
_UNKNOWN_ANSWER = ""
_MAX_KEYS = 30_000
_MAX_HISTORIES = 500
_MAX_TURNS = 12
_MAX_TURN_LENGTH = 4000
_WORD_CHARACTERS = string.ascii_letters + string.digits + string.punctuation.replace('"', "")
# A system prompt that tells the time changes within a conversation.
_TIMES = re.compile(r"\d{4}-\d\d-\d\d|\d\d?:\d\d[\d:.]*")


class Message(NamedTuple):
    role: str
    text: str


@dataclass
class Transcript:
    """The parts of a request that identify its run, with the call's options."""

    system: str
    """The system and developer text, without the lessons."""
    messages: List[Message]
    user: Optional[str] = None
    conversation: Optional[str] = None
    lessons: Optional[bool] = None
    previous_response: Optional[str] = None
    """The ID of the response that the request continues, if the provider stores the earlier messages."""
    stored_in: Optional[str] = None
    """The ID of the conversation in which the provider stores the earlier messages."""

    @property
    def task(self) -> str:
        return "\n".join(text for role, text in self.messages if role == "user")


class Conversation(NamedTuple):
    id: Optional[str]
    """The ID, or None if the conversation continues an unknown response."""
    turns: List[Message]
    """The last turns, which end with the user's last message."""
    opening: Optional[bool] = None
    """Whether the run is the conversation's first, if the ID is a hash of that start."""


class Conversations:
    """This class is thread-safe."""

    def __init__(self) -> None:
        self._ids: Dict[str, str] = {}
        self._histories: Dict[str, List[Message]] = {}
        self._lock = threading.Lock()

    def find(self, request: Transcript) -> Conversation:
        turns = [turn for turn in _through_last("user", request.messages) if turn.text]
        is_continued = any(turn.role == "user" for turn in _through_last("assistant", turns))
        key = _hash(request.user, request.previous_response or request.stored_in)
        stored = [] if is_continued else self._histories.get(key, [])
        recent = [*stored, *(Message(role, shorten(text, _MAX_TURN_LENGTH)) for role, text in turns[-_MAX_TURNS:])][-_MAX_TURNS:]
        if named := request.conversation or request.stored_in:
            return Conversation(str(named), recent)
        if request.previous_response:
            return _continue(self._ids.get(key), recent)
        start = _hash(request.user, _TIMES.sub("", request.system), next((text for role, text in turns if role == "user"), ""))
        if not is_continued:
            return Conversation(start, recent, opening=True)
        exchange = _hash_last_exchange(request.user, recent)
        known = self._ids.get(start) or self._ids.get(exchange)
        # An answer that this process never gave, and that precedes several questions, is an example in the prompt.
        if known == _UNKNOWN_ANSWER:
            return Conversation(_hash(start, request.task), recent, opening=True)
        if known is None:
            with self._lock:
                remember(self._ids, exchange, _UNKNOWN_ANSWER, _MAX_KEYS)
        return _continue(known or start, recent)

    def add(self, conversation: Conversation, request: Transcript, answer: str, response_id: Optional[str]) -> None:
        """Remember an answer, by which the conversation's next request is recognized."""
        if conversation.id is None:
            return
        history = [*conversation.turns, Message("assistant", shorten(answer, _MAX_TURN_LENGTH))] if answer else conversation.turns
        names = [_hash(request.user, name) for name in (response_id, request.stored_in) if name]
        with self._lock:
            if conversation.opening:
                remember(self._ids, conversation.id, conversation.id, _MAX_KEYS)
            for key in [_hash_last_exchange(request.user, history), *names] if answer else names:
                remember(self._ids, key, conversation.id, _MAX_KEYS)
            for key in names:
                remember(self._histories, key, history, _MAX_HISTORIES)


def remember(entries: Dict[str, Any], key: str, value: Any, limit: int) -> None:
    """Add an entry, and drop the oldest entry beyond a limit."""
    entries.pop(key, None)
    entries[key] = value
    if len(entries) > limit:
        del entries[next(iter(entries))]


def describe_content(content: Any) -> str:
    """Return the text of a message's content in any framework's form, with a mark for each image or file."""
    if isinstance(content, str):
        return content
    if isinstance(content, (list, tuple)):
        return "\n".join(filter(None, map(describe_content, cast("Sequence[Any]", content))))
    kind: str = content.get("type", "") if content else ""
    if kind in ("text", "input_text", "output_text"):
        return content["text"]
    mark = re.search("image|audio|video|file|document|media", kind)
    return f"[{mark[0]}]" if mark else ""


def shorten(text: str, max_length: int) -> str:
    """Keep the start and the end of a long text. It cuts no word, because the peer would not recognize a part of a secret."""
    if len(text) <= max_length:
        return text
    head = text[: max_length // 2].rstrip(_WORD_CHARACTERS)
    # A private key has several words, and is recognized by its first line.
    tail = re.split("-----END [A-Z ]+-----", text[len(text) - max_length // 2 :].lstrip(_WORD_CHARACTERS))[-1]
    return f"{head}\n[truncated: {len(text) - len(head) - len(tail)} more characters]\n{tail}"


def _continue(name: Optional[str], turns: List[Message]) -> Conversation:
    return Conversation(name, turns, False if name and name.startswith(_HASH_PREFIX) else None)


def _through_last(role: str, turns: Sequence[Message]) -> Sequence[Message]:
    return turns[: max((index + 1 for index, turn in enumerate(turns) if turn.role == role), default=0)]


def _hash_last_exchange(user: Optional[str], turns: Sequence[Message]) -> str:
    answered = _through_last("assistant", turns)
    return _hash(user, *_through_last("user", answered)[-1:], *answered[-1:])


def _hash(*parts: object) -> str:
    return _HASH_PREFIX + hashlib.sha256(ascii(parts).encode()).hexdigest()
