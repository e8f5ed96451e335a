#!/usr/bin/env bash
# Microsoft.Agents.AI.A2A 1.22.0-preview.260918.1 (NuGet) returns an empty response and no error when the remote task
#   fails.
# Expected: RunAsync throws for a failed or rejected task, or the response contains the remote agent's status message.
# Actual: The response has no messages. The state and the reason are available only in RawRepresentation.
# Source: GetUserInputRequests in AgentTaskStatusExtensions.cs reads the status message only in the input-required
#   state. A2A 1.0.1, section 4.1.2, allows a status message in any state.
set -euo pipefail
dir=$(mktemp -d); server=; trap '[ -z "$server" ] || kill "$server"; rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @a2a-js/sdk@1.3.0 express@5.1.0
cat > server.mjs <<'JS'
import express from 'express';
import { AgentCard, Task } from '@a2a-js/sdk';
import { AgentEvent, DefaultRequestHandler, InMemoryTaskStore } from '@a2a-js/sdk/server';
import { jsonRpcHandler, UserBuilder } from '@a2a-js/sdk/server/express';
const shop = {
  async execute({ taskId, contextId, userMessage }, events) {
    const state = userMessage.parts[0].content.value;
    const message = { messageId: 'm', role: 'ROLE_AGENT', parts: [{ text: 'Which size?' }] };
    if (state !== 'TASK_STATE_INPUT_REQUIRED') message.parts[0].text = 'Sold out.';
    events.publish(AgentEvent.task(Task.fromJSON({ id: taskId, contextId, status: { state, message } })));
    events.finished();
  },
};
const card = AgentCard.fromJSON({ name: 'shop', capabilities: {}, supportedInterfaces: [{ url: 'https://shop.example', protocolBinding: 'JSONRPC', protocolVersion: '1.0' }] });
const handler = new DefaultRequestHandler(card, new InMemoryTaskStore(), shop);
const server = express().use(jsonRpcHandler({ requestHandler: handler, userBuilder: UserBuilder.noAuthentication })).listen(0, '127.0.0.1', () => console.log(server.address().port));
JS
cat > client.cs <<'CS'
#:package Microsoft.Agents.AI.A2A@1.22.0-preview.260918.1
#:property PublishAot=false
using A2A;
var shop = new A2AClient(new Uri(args[0])).AsAIAgent();
foreach (var state in new[] { "TASK_STATE_INPUT_REQUIRED", "TASK_STATE_FAILED", "TASK_STATE_REJECTED" })
{
    var answer = await shop.RunAsync(state);
    var status = ((AgentTask)answer.RawRepresentation!).Status;
    Console.WriteLine($"{status.State}, '{status.Message!.Parts[0].Text}': {answer.Messages.Count} messages, text '{answer.Text}'");
}
CS
mkfifo port; node server.mjs > port 2> log & server=$!
read -r port < port
diff - <(dotnet run client.cs "http://127.0.0.1:$port/") <<'SEEN' && echo 'Seen again.'
InputRequired, 'Which size?': 1 messages, text 'Which size?'
Failed, 'Sold out.': 0 messages, text ''
Rejected, 'Sold out.': 0 messages, text ''
SEEN
