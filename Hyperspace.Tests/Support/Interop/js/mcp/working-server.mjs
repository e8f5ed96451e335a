// A single-threaded stdio MCP server with tools that use CPU, wait, and report the server's process ID.
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { createInterface } from "node:readline";

const object = { type: "object" };
const send = (message) => process.stdout.write(JSON.stringify({ jsonrpc: "2.0", ...message }) + "\n");
const answer = (id, value) => send({ id, result: { content: [{ type: "text", text: `${value}` }] } });
const cancelled = new Set();
let count = 0;

const tools = {
  // Returns the IDs of this process and its parent.
  "where": (id) => answer(id, `${process.pid} ${process.ppid}`),
  // Waits until the file exists or the call is cancelled.
  "wait": (id, { file }) => {
    const timer = setInterval(() => {
      if (cancelled.has(id)) clearInterval(timer);
      else if (existsSync(file)) {
        clearInterval(timer);
        answer(id, "waited");
      }
    }, 10);
  },
  // Returns the number of cancelled calls.
  "cancelled": (id) => answer(id, cancelled.size),
  // Returns the number of calls to this tool.
  "count": (id) => answer(id, ++count),
  "compute": (id, { rounds }) => {
    let hash = Buffer.alloc(32);
    for (let i = 0; i < rounds; i++) hash = createHash("sha256").update(hash).digest();
    answer(id, hash.toString("hex"));
  },
};

createInterface({ input: process.stdin })
  .on("line", (line) => {
    const { id, method, params } = JSON.parse(line);
    if (method === "notifications/cancelled") cancelled.add(params.requestId);
    else if (method === "initialize")
      send({ id, result: { protocolVersion: params.protocolVersion, capabilities: { tools: {} }, serverInfo: { name: "working", version: "1" } } });
    else if (method === "tools/list") send({ id, result: { tools: Object.keys(tools).map((name) => ({ name, description: name, inputSchema: object })) } });
    else if (method === "tools/call") tools[params.name](id, params.arguments);
    else if (id !== undefined) send({ id, error: { code: -32601, message: "Method not found" } });
  })
  .on("close", () => process.exit(0));
