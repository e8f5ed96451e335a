"""A web service that also serves two task types. Run it with: uvicorn service:app"""

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import get_args

from fastapi import FastAPI, HTTPException
from hap_sdk import HAPClient, Plan, Question, Task, TaskError
from pydantic import BaseModel

from models import Queue, Reply, Report, Verdict

TOPICS: dict[str, Queue] = {"invoice": "billing", "parcel": "shipping", "brake": "repairs", "voucher": "shipping"}

hyperspace = HAPClient()


class Routed(BaseModel):
    report: Report
    verdict: Verdict


def choose_queue(text: str, lessons: list[str]) -> Queue | None:
    """Stands in for your model, which would read the report and the lessons."""
    topic = next((topic for topic in TOPICS if topic in text.lower()), None)
    if topic is None:
        return None
    taught: list[Queue] = [queue for lesson in lessons if topic in lesson for queue in get_args(Queue) if re.search(rf"\b{queue}\b", lesson)]
    return taught[0] if taught else TOPICS[topic]


async def triage(report: Report, task: Task) -> Verdict | Question:
    # After an answer, the same task arrives again.
    if task.answers:
        try:
            return task.answers[-1].get_answer(Verdict)
        except TaskError:
            return task.ask(f"Choose one of {', '.join(get_args(Queue))}.")
    queue = choose_queue(report.text, task.lessons or [])
    return Verdict(queue=queue) if queue else task.ask(f"Which queue handles '{report.text}'?")


# A plain function runs in a thread, so it may block.
def write_reply(routed: Routed) -> Reply:
    return Reply(queue=routed.verdict.queue, text=f"Dear {routed.report.customer}, our {routed.verdict.queue} team has your report.")


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    # Closing the client lets running tasks finish.
    async with hyperspace:
        await hyperspace.recursive.serve("triage", triage, at_once=8)
        await hyperspace.recursive.serve("reply", write_reply, at_once=8)
        yield


app = FastAPI(lifespan=lifespan)


@app.post("/reports")
async def receive_report(report: Report) -> Reply:
    plan = Plan(
        [
            {"id": "route", "task_type": "triage"},
            {"id": "reply", "task_type": "reply", "input": {"report": {"$from": "input"}, "verdict": {"$from": "route"}}},
        ]
    )
    task = await hyperspace.recursive.run(report, plan=plan, timeout_ms=30_000)
    if task.status == "input-required":
        raise HTTPException(409, f"Task {task.task_id} waits for an answer: {task.questions[0].text}")
    return task.get_output(Reply)
