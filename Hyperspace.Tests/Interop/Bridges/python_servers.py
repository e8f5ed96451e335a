"""Serves the same tools with FastMCP and the official MCP SDK, and an agent with fasta2a. Prints their URLs, and stops when its input ends."""

import asyncio
import base64
import json
import socket
import sys
from contextlib import asynccontextmanager
from datetime import datetime
from typing import Any

import fastmcp
import uvicorn
from fasta2a import FastA2A, Worker
from fasta2a.broker import InMemoryBroker
from fasta2a.storage import InMemoryStorage
from mcp.server import FastMCP
from mcp.types import ImageContent
from pydantic import BaseModel


class City(BaseModel):
    name: str


def cities() -> list[City]:
    """Lists the cities."""
    return [City(name="Oslo"), City(name="Rome")]


def next_slot() -> datetime:
    """Returns the next free time."""
    return datetime(2027, 3, 1, 10)


def book(at: datetime) -> str:
    """Books a time."""
    return f"Booked {at:%H:%M}"


PICTURE = b"\x89PNG\r\n\x1a\n" + bytes(range(256))


def chart() -> list[Any]:
    """Returns a picture and its data."""
    return [ImageContent(type="image", data=base64.b64encode(PICTURE).decode(), mimeType="image/png"), {"peak": 42}]


def check(picture: str, peak: int) -> str:
    """Checks the result of chart."""
    return f"{base64.b64decode(picture) == PICTURE} {peak}"


def with_tools(server):
    for function in (cities, next_slot, book, chart, check):
        server.tool()(function)
    return server


class Echo(Worker):
    async def run_task(self, params):
        parts = [{"kind": "text", "text": f"Echo: {part['text']}"} for part in params["message"]["parts"]]
        await self.storage.update_task(params["id"], state="completed", new_artifacts=[{"artifact_id": "echo", "parts": parts}])

    async def cancel_task(self, params):
        await self.storage.update_task(params["id"], state="canceled")

    def build_message_history(self, history):
        return history

    def build_artifacts(self, result):
        return []


def create_agent(url):
    storage, broker = InMemoryStorage(), InMemoryBroker()

    @asynccontextmanager
    async def lifespan(app):
        async with app.task_manager, Echo(broker=broker, storage=storage).run():
            yield

    return FastA2A(storage=storage, broker=broker, name="echo", url=url, lifespan=lifespan)


async def main():
    sockets = {name: socket.create_server(("127.0.0.1", 0)) for name in ("fastmcp", "official", "agent")}
    urls = {name: f"http://127.0.0.1:{listener.getsockname()[1]}" for name, listener in sockets.items()}
    apps = {
        "fastmcp": with_tools(fastmcp.FastMCP("fastmcp")).http_app(),
        "official": with_tools(FastMCP("official", log_level="ERROR")).streamable_http_app(),
        "agent": create_agent(urls["agent"]),
    }
    servers = {name: uvicorn.Server(uvicorn.Config(app, log_level="error", timeout_graceful_shutdown=1)) for name, app in apps.items()}
    serving = asyncio.gather(*(server.serve([sockets[name]]) for name, server in servers.items()))
    print(json.dumps(urls), flush=True)
    await asyncio.to_thread(sys.stdin.read)
    for server in servers.values():
        server.should_exit = True
    await serving


asyncio.run(main())
