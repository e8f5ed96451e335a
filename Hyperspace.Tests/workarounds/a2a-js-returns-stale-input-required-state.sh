#!/usr/bin/env bash
# @a2a-js/sdk 1.3.0 (npm) starts the stream of an answer with the task in TASK_STATE_INPUT_REQUIRED.
# Expected: After a client has answered a question, a response in TASK_STATE_INPUT_REQUIRED means that the agent asks again.
# Actual: The server leaves the task's state unchanged when it accepts the answer, and rejects a stream that does not start with the task. An executor that
#   publishes the task it was given therefore repeats the answered question. With returnImmediately, that question is the only response.
# Source: Sections 3.1.2 and 3.2.2 of docs/specification.md in a2aproject/A2A v1.0.1: a stream begins with the task, and input required is an interrupted state.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @a2a-js/sdk@1.3.0
cat > try.mjs <<'JS'
import { AgentCard, SendMessageRequest, Task, TaskState, TaskStatusUpdateEvent } from '@a2a-js/sdk';
import { AgentEvent, DefaultRequestHandler, InMemoryTaskStore, ServerCallContext } from '@a2a-js/sdk/server';
let publishesTask = true;
const agent = {
  async execute({ taskId, contextId, task }, events) {
    if (!task || publishesTask) events.publish(AgentEvent.task(task ?? Task.fromJSON({ id: taskId, contextId, status: { state: 'TASK_STATE_WORKING' } })));
    const state = task ? 'TASK_STATE_COMPLETED' : 'TASK_STATE_INPUT_REQUIRED';
    events.publish(AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ taskId, contextId, status: { state } })));
  },
};
const server = new DefaultRequestHandler(AgentCard.fromJSON({ name: 'a', capabilities: { streaming: true } }), new InMemoryTaskStore(), agent);
const context = new ServerCallContext();
const say = (taskId, configuration) =>
  SendMessageRequest.fromJSON({ message: { messageId: crypto.randomUUID(), taskId, parts: [{ text: 'x' }] }, configuration });
const ask = async () => (await server.sendMessage(say(), context)).id;
const stream = async () => {
  const states = [];
  for await (const event of server.sendMessageStream(say(await ask()), context)) states.push(TaskState[event.payload.value.status.state]);
  return states.join(', ');
};
console.log('stream:', await stream());
console.log('returnImmediately:', TaskState[(await server.sendMessage(say(await ask(), { returnImmediately: true }), context)).status.state]);
publishesTask = false;
console.log('stream without the task:', await stream().catch((e) => e.constructor.name));
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
stream: TASK_STATE_INPUT_REQUIRED, TASK_STATE_COMPLETED
returnImmediately: TASK_STATE_INPUT_REQUIRED
stream without the task: UnsupportedOperationError
SEEN
