"""The Python SDK for Hyperspace. Use HAPClient with asyncio, or SyncHAPClient for the same API with blocking calls."""

from . import api
from ._async.client import HAPClient
from ._sync.client import SyncHAPClient
from ._task import Plan, Question, Task
from .errors import HAPError, TaskError
from .files import File, StoredFile, files_of
from .records import Record

__all__ = ["File", "HAPClient", "HAPError", "Plan", "Question", "Record", "StoredFile", "SyncHAPClient", "Task", "TaskError", "api", "files_of"]
