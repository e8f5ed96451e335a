"""A typed worker and its caller, for pyright and mypy. Each ignore comment marks a mistake, and fails the check if the mistake is not reported."""

# pyright: reportUnnecessaryTypeIgnoreComment=true

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import Literal, Union

from hap_sdk import HAPClient, Plan, Question, SyncHAPClient, Task


@dataclass
class Report:
    title: str


@dataclass
class Verdict:
    queue: Literal["billing", "bugs"]


def triage(report: Report) -> Verdict:
    """Routes a report."""
    return Verdict("billing" if "invoice" in report.title else "bugs")


async def review(report: Report, task: Task) -> Union[Verdict, Question]:
    await task.progress(f"Reading {report.title}.")
    return task.answers[-1].get_answer(Verdict) if task.answers else task.ask("Which queue?", report)


def count(report: Report, *, task: Task, limit: int = 10) -> int:
    task.progress("Counting.")
    return min(len(report.title), limit)


async def use_async_client(client: HAPClient) -> list[Verdict]:
    await client.tool.offer(triage)
    await client.recursive.serve("triage", triage)
    await client.recursive.serve("count", partial(count, limit=5))
    async with client.recursive.serve("review", review):
        plan = Plan([{"id": "a", "task_type": "review", "timeout_ms": 5000}, {"id": "b", "plan": {"$from": "a.plan"}}])
        done = await client.recursive.run(Report("A crash"), plan=plan)
    return [done.get_output(Verdict, "a"), *done.get_output(list[Verdict]), (await client.tool.call("triage")).get_output(Verdict)]


def use_sync_client(client: SyncHAPClient) -> Verdict:
    with client.recursive.serve("count", count), client.recursive.serve("shout", lambda task: task.task.upper()):
        done = client.recursive.run(Report("A crash"), plan={"steps": [{"id": "a", "plan": {"steps": [{"id": "b", "task_type": "triage"}]}}]})
    return done.get_output(Verdict)


def compare(first: Report, second: Report) -> bool:
    return first == second


def mistaken_worker(task: Task) -> Verdict:
    task.progres("Reading.")  # type: ignore[attr-defined]
    task.answers[0].get_answer(Verdict).team  # type: ignore[attr-defined]
    return task.ask("Which queue?")  # type: ignore[return-value]


async def mistaken_caller(client: HAPClient, blocking: SyncHAPClient) -> Report:
    await client.recursive.serve("compare", compare)  # type: ignore[arg-type]
    await client.recursive.serve("triage", triage(Report("A crash")))  # type: ignore[arg-type]
    blocking.recursive.serve("compare", compare)  # type: ignore[arg-type]
    client.tool.offer(triage)  # type: ignore[unused-coroutine]
    Plan([{"id": "a", "task_typ": "triage"}])  # type: ignore[list-item]
    await client.recursive.run("A crash", plan={"steps": [{"id": "a", "timeout_ms": "5 s"}]})  # type: ignore[arg-type]
    blocking.recursive.run("A crash", "triage").get_output(Verdict).team  # type: ignore[attr-defined]
    return (await client.recursive.run("A crash", "triage")).get_output(Verdict)  # type: ignore[return-value]
