// An MCP server for protocol revision 2026-07-28, built on the official SDK.
// Usage: modern-server.mjs stdio|http serve|reject [startup delay in milliseconds]
// "reject" rejects clients that start with initialize. For HTTP, set PORT to the port and TOKEN to the required bearer token.
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import { createMcpHandler, McpServer } from "@modelcontextprotocol/server";
import { serveStdio } from "@modelcontextprotocol/server/stdio";
import { z } from "zod";

const [transport, legacy, delay = "0"] = process.argv.slice(2);
await new Promise((resolve) => setTimeout(resolve, Number(delay)));

let cancelled = 0;
let hanging = 0;
const make = () => {
  const server = new McpServer({ name: "modern", version: "1" }, { capabilities: { tools: {} } });
  server.registerTool("letters", { description: "Two letters.", inputSchema: z.object({}), outputSchema: z.array(z.string()) }, async () => ({
    content: [{ type: "text", text: "a b" }],
    structuredContent: ["a", "b"],
  }));
  // Over HTTP, the server also requires the region as a header.
  server.registerTool("forecast", { description: "Of a region.", inputSchema: z.object({ region: z.string().meta({ "x-mcp-header": "Region" }) }) }, async ({ region }) => ({ content: [{ type: "text", text: `${region}: rain` }] }));
  server.registerTool("hang", { description: "Never answers.", inputSchema: z.object({}) }, (_, context) => new Promise((resolve) => {
    hanging++;
    context.mcpReq.signal.addEventListener("abort", () => { cancelled++; resolve({ content: [] }); });
  }));
  server.registerTool("hanging", { description: "How many calls of hang arrived.", inputSchema: z.object({}) }, async () => ({ content: [{ type: "text", text: `${hanging}` }] }));
  server.registerTool("cancelled", { description: "How many calls of hang were cancelled.", inputSchema: z.object({}) }, async () => ({ content: [{ type: "text", text: `${cancelled}` }] }));
  server.registerTool("wait", { description: "Reports progress until a file exists.", inputSchema: z.object({ file: z.string() }) }, async (input, context) => {
    const { _meta, notify, signal } = context.mcpReq;
    for (let progress = 1; !existsSync(input.file) && !signal.aborted; progress++) {
      await notify({ method: "notifications/progress", params: { progressToken: _meta.progressToken, progress, message: "waiting" } });
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    return { content: [{ type: "text", text: "waited" }] };
  });
  return server;
};

if (transport === "stdio") {
  serveStdio(make, { legacy });
} else {
  const handler = createMcpHandler(make, { legacy: legacy === "serve" ? "stateless" : legacy });
  createServer(async (request, response) => {
    if (process.env.TOKEN && request.headers.authorization !== `Bearer ${process.env.TOKEN}`) {
      response.writeHead(401).end();
      return;
    }

    const gone = new AbortController();
    response.on("close", () => gone.abort());
    const body = [];
    for await (const part of request) body.push(part);
    const answer = await handler.fetch(new Request(`http://127.0.0.1${request.url}`, {
      method: request.method,
      signal: gone.signal,
      headers: Object.entries(request.headers).map(([name, value]) => [name, String(value)]),
      body: ["GET", "HEAD"].includes(request.method) ? undefined : Buffer.concat(body),
    }));
    response.writeHead(answer.status, Object.fromEntries(answer.headers));
    if (answer.body) for await (const part of answer.body) response.write(part);
    response.end();
  }).listen(Number(process.env.PORT), "127.0.0.1", () => console.log("listening"));
}
