"""Routes a batch of reports, answers the worker's question, and corrects a mistake."""

import asyncio
from collections import Counter

from hap_sdk import HAPClient, api
from tqdm import tqdm

from models import Report, Verdict

TEXTS = ["My invoice is wrong.", "The parcel is late.", "A brake squeaks."] * 20 + ["My voucher fails.", "The bell is too quiet."]
CORRECTION = "A report about a voucher goes to billing."


async def run_batch(hyperspace: HAPClient, session_id: str, inputs: list[object]) -> list[api.TaskResult]:
    """Returns when each task has ended or has a question."""
    running = asyncio.gather(*(hyperspace.recursive.run(item, "triage", session_id=session_id) for item in inputs))
    with tqdm(total=len(inputs), unit="task") as bar:
        finished = False
        while not finished:
            finished = bool((await asyncio.wait([running], timeout=0.5))[0])
            counts = (await hyperspace.state.get(session_id, from_=-1)).tasks
            bar.update(counts.completed + counts.failed + counts.canceled + counts.asking - bar.n)
            bar.set_postfix(failed=counts.failed, asking=counts.asking)
    return running.result()


async def answer_questions(hyperspace: HAPClient, task: api.TaskResult) -> api.TaskResult:
    while task.status == "input-required":
        queue = await asyncio.to_thread(input, f"{task.questions[0].text} ")
        task = await hyperspace.recursive.answer(task.task_id, {"queue": queue.strip()})
    return task


async def correct(hyperspace: HAPClient, task: api.TaskResult) -> None:
    rated = await hyperspace.recursive.rate(task.task_id, 0, correction=CORRECTION, by="reviewer")
    if rated.hint:
        # The peer has no model that turns a correction into a lesson.
        print(rated.hint)
        await hyperspace.lessons.add(CORRECTION, task_type="triage")


async def main() -> None:
    reports = [Report(customer=f"customer-{number}", text=text) for number, text in enumerate(TEXTS)]
    voucher = TEXTS.index("My voucher fails.")
    # Ctrl+C inside this block cancels the batch.
    async with HAPClient() as hyperspace, await hyperspace.state.begin(budget=1) as session:
        # The last input has no text, so the worker rejects it.
        tasks = await run_batch(hyperspace, session.id, [*reports, {"customer": "nobody"}])
        tasks = [await answer_questions(hyperspace, task) for task in tasks]

        queues = Counter(task.get_output(Verdict).queue for task in tasks if task.status == "completed")
        print("\nRouted:", dict(sorted(queues.items())))
        for task in tasks:
            if task.error:
                print("Failed:", task.error.split(" Send input")[0])

        print("Voucher before the correction:", tasks[voucher].get_output(Verdict).queue)
        await correct(hyperspace, tasks[voucher])
        again = await hyperspace.recursive.run(reports[voucher], "triage", session_id=session.id)
        print("Voucher after the correction:", again.get_output(Verdict).queue)


if __name__ == "__main__":
    asyncio.run(main())
