"""One-line tool calls, and functions that are offered as tools."""

from __future__ import annotations

from typing import Any, Callable, List, Mapping, Optional, Sequence, Union

from .. import api
from .._arguments import Namespace
from .._functions import Function
from ..errors import HAPError, read_tool_error
from .calls import Caller
from .io import check_handler, run_handler
from .serving import Offer, Work


class ToolMixin(Namespace):
    """Adds ``call`` and ``offer`` to the tool namespace."""

    _caller: Caller

    async def call(
        self,
        tool: Union[str, api.Tool, Offer],
        params: object = None,
        *,
        max_price: Optional[api.Amount] = None,
        session_id: Optional[str] = None,
        idempotency_key: Optional[str] = None,
        timeout_ms: Optional[int] = None,
    ) -> api.ToolResult:
        """Call a tool and charge the client's default session, unless session_id is set. Raises TOOL_FAILED if the tool fails.

        tool: A discovered tool, a tool ID, or the name of a tool of this peer, a circle member or a trusted peer.
        params: The tool's parameters, as a dict, a dataclass or a model.
        max_price: The maximum price of the call. Default: the tool's last discovered price.
        """
        given = tool if isinstance(tool, str) else tool.id
        invoke = {
            "toolId": given if "/" in given else await self._find(given),
            "sessionId": session_id,
            "params": params,
            "maxPrice": max_price,
            "idempotencyKey": idempotency_key,
            "timeoutMs": timeout_ms,
        }
        send = self._caller.call if session_id else self._caller.call_in_default_session
        result: api.ToolResult = await send("tool.invoke", invoke, api.ToolResult)
        if not result.ok:
            raise HAPError("TOOL_FAILED", read_tool_error(result), data=result)
        return result

    async def offer(
        self,
        function: Callable[..., Any],
        *,
        name: Optional[str] = None,
        description: Optional[str] = None,
        input_schema: Optional[Mapping[str, Any]] = None,
        capabilities: Optional[Sequence[str]] = None,
        price: Optional[api.Amount] = None,
        currency: Optional[str] = None,
        at_once: Optional[int] = None,
        audience: Optional[str] = None,
        share_lessons: Optional[bool] = None,
    ) -> Offer:
        """Offer a function as a tool until the returned offer or the client is closed.

        function: Receives the tool's parameters by name, converted to their type hints. A single dataclass, TypedDict or model receives
            them all. Returns a string, a File, JSON data, a dataclass or a model, which can contain files.
            If the function raises, the caller is refunded and receives only the message of a TaskError. Other exceptions are logged.
        name: The tool name. Default: the function's name.
        description: A description of the tool for agents. Default: the function's docstring.
        input_schema: The JSON Schema of the parameters. Default: derived from the function's type hints. An Optional parameter may be omitted.
        price: The price per call. Default: free.
        at_once: The maximum number of concurrent calls. Further calls wait. Default: 100.
        audience: The peers that can call the tool: private, public or a circle's name. Default: your circle, or private.
        share_lessons: Whether work for any caller receives your circle's lessons, which its result can repeat. Default: only those that the caller may read.
        """
        check_handler(function)
        source = Function(function)
        name, description = name or source.name, description or source.description
        if not name or name == "<lambda>" or not description:
            raise TypeError("A tool needs a name and a description. Use 'def' with a docstring, or pass name and description.")
        terms = {"capabilities": capabilities, "price": price, "currency": currency, "atOnce": at_once, "audience": audience, "shareLessons": share_lessons}
        schema, bind = source.bind_tool(input_schema)
        params = {"name": name, "description": description, "inputSchema": schema, **terms}

        async def run(call: Work) -> Any:
            return source.check_result(await run_handler(bind(call["params"])))

        return await Offer(self._caller, "tool.serve", params, Work, run).__aenter__()

    async def _find(self, name: str) -> str:
        # Any stranger can register any name, so a name never selects a stranger's tool.
        found: List[api.Tool] = await self._caller.call("tool.discover", {"query": name, "minScore": 0, "limit": 100}, api.Tool)
        for tool in found:
            if tool.name == name and tool.trust != "stranger":
                return tool.id
        raise HAPError("TOOL_NOT_FOUND", f"No trusted peer offers a tool named '{name}'. Pass a tool or an ID from tool.discover.")
