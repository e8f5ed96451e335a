#!/usr/bin/env bash
# A2A 1.0.0-preview2 (NuGet) sends a message's webhook under the wrong field name, so an A2A 1.0 server never calls it.
# Expected: A PushNotificationConfig set in SendMessageConfiguration reaches the agent, or the call fails.
# Actual: The server processes the message as if it had no webhook. The package writes "pushNotificationConfig"; the
#   protocol specifies "taskPushNotificationConfig". The server is @a2a-js/sdk 1.3.0 (npm).
# Source: SendMessageConfiguration, field 2, in specification/a2a.proto of a2aproject/A2A v1.0.0 and v1.0.1.
set -euo pipefail
dir=$(mktemp -d); server=; trap '[ -z "$server" ] || kill "$server"; rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @a2a-js/sdk@1.3.0 express@5.1.0
cat > server.mjs <<'JS'
import express from 'express';
import { AgentCard } from '@a2a-js/sdk';
import { AgentEvent, DefaultRequestHandler, InMemoryTaskStore } from '@a2a-js/sdk/server';
import { jsonRpcHandler, UserBuilder } from '@a2a-js/sdk/server/express';
const agent = {
  async execute({ taskId, contextId, request }, events) {
    const url = request.configuration?.taskPushNotificationConfig?.url ?? 'none';
    events.publish(AgentEvent.task({ id: taskId, contextId, status: { state: 3 }, artifacts: [], history: [], metadata: { webhook: url } }));
    events.finished();
  },
};
const supportedInterfaces = [{ url: 'https://agent.example', protocolBinding: 'JSONRPC', protocolVersion: '1.0' }];
const card = AgentCard.fromJSON({ name: 'agent', capabilities: { pushNotifications: true }, supportedInterfaces });
const handler = new DefaultRequestHandler(card, new InMemoryTaskStore(), agent);
const server = express().use(jsonRpcHandler({ requestHandler: handler, userBuilder: UserBuilder.noAuthentication })).listen(0, '127.0.0.1', () => console.log(server.address().port));
JS
cat > client.cs <<'CS'
#:package A2A@1.0.0-preview2
#:package Microsoft.Extensions.AI.Abstractions@10.11.0
#:property PublishAot=false
using A2A;
var answer = await new A2AClient(new Uri(args[0])).SendMessageAsync(new SendMessageRequest
{
    Message = new Message { Role = Role.User, MessageId = "1", Parts = [Part.FromText("hello")] },
    Configuration = new SendMessageConfiguration { PushNotificationConfig = new PushNotificationConfig { Url = "https://client.example/hook" } },
});
Console.WriteLine($"by the package, webhook: {answer.Task!.Metadata!["webhook"]}");
CS
cat > by-the-protocol.mjs <<'JS'
const message = { messageId: '1', role: 'ROLE_USER', parts: [{ text: 'hello' }] };
const params = { message, configuration: { taskPushNotificationConfig: { url: 'https://client.example/hook' } } };
const headers = { 'content-type': 'application/json', 'a2a-version': '1.0' };
const answer = await fetch(process.argv[2], { method: 'POST', headers, body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'SendMessage', params }) });
console.log('by the protocol, webhook:', (await answer.json()).result.task.metadata.webhook);
JS
mkfifo port; node server.mjs > port 2> log & server=$!
read -r port < port
diff - <(node by-the-protocol.mjs "http://127.0.0.1:$port/"; dotnet run client.cs "http://127.0.0.1:$port/") <<'SEEN' && echo 'Seen again.'
by the protocol, webhook: https://client.example/hook
by the package, webhook: none
SEEN
