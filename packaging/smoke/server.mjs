// An MCP server whose only tool returns the server's command-line arguments.
import { createInterface } from "node:readline";

for await (const line of createInterface({ input: process.stdin })) {
  const { id, method, params } = JSON.parse(line);
  const result = {
    initialize: { protocolVersion: params?.protocolVersion, capabilities: { tools: {} }, serverInfo: { name: "smoke", version: "1" } },
    "tools/list": { tools: [{ name: "arguments", description: "Returns the arguments.", inputSchema: { type: "object" } }] },
    "tools/call": { content: [{ type: "text", text: `<${process.argv.slice(2).map(encodeURIComponent)}>` }] },
  }[method];
  if (id !== undefined) console.log(JSON.stringify({ jsonrpc: "2.0", id, ...(result ? { result } : { error: { code: -32601, message: "Unknown method" } }) }));
}
