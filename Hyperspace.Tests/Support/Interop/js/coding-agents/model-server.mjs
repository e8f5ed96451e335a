// A scripted model on loopback. Usage: node model-server.mjs SCRIPT.json REQUESTS.jsonl
//
// The server prints its URL, answers each model request with the script's next step, and appends the request to REQUESTS.jsonl before it answers.
// It exits when standard input closes. A step is one of:
//   { "text": "…" }                                   a final answer
//   { "calls": [{ "name", "input", "namespace"? }] }  tool calls, optionally with "text"; a string input makes a free-form call
// A request that offers no tools (a title, a summary) consumes no step. Like OpenAI's, the chat API requires tool results directly after their calls.
import { randomBytes } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { createServer } from "node:http";

const [scriptFile, requestsFile] = process.argv.slice(2);
const steps = JSON.parse(readFileSync(scriptFile, "utf8"));
const newId = (prefix) => `${prefix}_${randomBytes(12).toString("hex")}`;

function sendJson(response, status, body) {
  response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
}

function sendEvents(response, events) {
  response.writeHead(200, { "content-type": "text/event-stream" });
  response.end(events.map((event) => `${event.type ? `event: ${event.type}\n` : ""}data: ${JSON.stringify(event)}\n\n`).join(""));
}

function anthropicMessages(response, body, { text, calls = [] }) {
  const content = [
    ...(text ? [{ type: "text", text }] : []),
    ...calls.map(({ name, input }) => ({ type: "tool_use", id: newId("toolu"), name, input })),
  ];
  const usage = { input_tokens: 10, output_tokens: 10 };
  const stop = { stop_reason: calls.length ? "tool_use" : "end_turn", stop_sequence: null };
  const message = { id: newId("msg"), type: "message", role: "assistant", model: body.model, usage };
  if (!body.stream) return sendJson(response, 200, { ...message, content, ...stop });
  sendEvents(response, [
    { type: "message_start", message: { ...message, content: [], stop_reason: null } },
    ...content.flatMap((block, index) => [
      { type: "content_block_start", index, content_block: block.type === "text" ? { ...block, text: "" } : { ...block, input: {} } },
      {
        type: "content_block_delta",
        index,
        delta: block.type === "text" ? { type: "text_delta", text } : { type: "input_json_delta", partial_json: JSON.stringify(block.input) },
      },
      { type: "content_block_stop", index },
    ]),
    { type: "message_delta", delta: stop, usage },
    { type: "message_stop" },
  ]);
}

function openAiResponses(response, body, { text, calls = [] }) {
  const output = [
    ...(text ? [{ type: "message", id: newId("msg"), role: "assistant", content: [{ type: "output_text", text, annotations: [] }] }] : []),
    // A script gives a custom tool's text as it is, or in the argument `input`, as a translated call has it.
    ...calls.map(({ name, namespace, input }) => ({
      ...(typeof (input.input ?? input) === "string"
        ? { type: "custom_tool_call", input: input.input ?? input }
        : { type: "function_call", arguments: JSON.stringify(input) }),
      id: newId("fc"),
      call_id: newId("call"),
      name,
      namespace: namespace ?? undefined,
    })),
  ];
  const id = newId("resp");
  sendEvents(response, [
    { type: "response.created", response: { id, model: body.model } },
    ...output.map((item, index) => ({ type: "response.output_item.done", output_index: index, item })),
    { type: "response.completed", response: { id, output, usage: { input_tokens: 10, output_tokens: 10, total_tokens: 20 } } },
  ]);
}

function hasOrderedResults(messages) {
  const open = new Set();
  for (const message of messages) {
    if (message.role === "tool" ? !open.delete(message.tool_call_id) : open.size) return false;
    for (const call of message.tool_calls ?? []) open.add(call.id);
  }
  return !open.size;
}

function chatCompletions(response, body, { text, calls = [] }) {
  if (!hasOrderedResults(body.messages)) return sendJson(response, 400, { error: { message: "Each tool call must be followed by its result." } });
  const toolCalls = calls.map(({ name, input }, index) => ({ index, id: newId("call"), type: "function", function: { name, arguments: JSON.stringify(input) } }));
  const message = { role: "assistant", content: text ?? null, tool_calls: calls.length ? toolCalls : undefined };
  const choice = { index: 0, finish_reason: calls.length ? "tool_calls" : "stop" };
  const completion = { id: newId("chat"), created: 0, model: body.model, usage: { prompt_tokens: 10, completion_tokens: 10, total_tokens: 20 } };
  if (!body.stream) return sendJson(response, 200, { ...completion, object: "chat.completion", choices: [{ ...choice, message }] });
  sendEvents(response, [{ ...completion, object: "chat.completion.chunk", choices: [{ ...choice, delta: message }] }]);
}

function geminiContent(response, body, { text, calls = [] }) {
  const parts = [...(text ? [{ text }] : []), ...calls.map(({ name, input }) => ({ functionCall: { name, args: input } }))];
  sendEvents(response, [{ candidates: [{ content: { role: "model", parts }, finishReason: "STOP" }] }]);
}

// The models that the pinned agents request, for a peer that sells this server.
const models = ["gpt-6.3-astra", "gpt-6.2-sol", "gpt-5.5", "claude-opus-5-6", "scripted", "model"];

const apis = [
  [/\/messages$/, anthropicMessages],
  [/\/responses$/, openAiResponses],
  [/\/chat\/completions$/, chatCompletions],
  [/:streamGenerateContent$/, geminiContent],
];

const server = createServer(async (request, response) => {
  const chunks = [];
  for await (const chunk of request) chunks.push(chunk);
  const path = new URL(request.url, "http://localhost").pathname;
  if (path === "/v1/models") return sendJson(response, 200, { data: models.map((id) => ({ id })) });
  const api = request.method === "POST" && apis.find(([pattern]) => pattern.test(path))?.[1];
  if (!api) return sendJson(response, 404, { error: { type: "not_found_error", message: `Unknown path: ${path}` } });

  const body = JSON.parse(Buffer.concat(chunks));
  const isScripted = body.tools?.length > 0 || body.input?.[0]?.type === "additional_tools";
  appendFileSync(requestsFile, `${JSON.stringify({ path, isScripted, body })}\n`);
  const step = isScripted ? (steps.shift() ?? { text: "The script has ended." }) : { text: "Summary." };
  api(response, body, step);
});
server.listen(0, "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}`));
process.stdin.on("end", () => process.exit()).resume();
