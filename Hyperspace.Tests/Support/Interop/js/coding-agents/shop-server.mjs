// An MCP server on stdio for the transcript tests. "order" fails until "login" was called, and "screenshot" returns two large images.
import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";
import { crc32, deflateSync } from "node:zlib";

function createPng(size) {
  const u32 = (value) => Buffer.from(value.toString(16).padStart(8, "0"), "hex");
  const chunk = (type, data) => {
    const body = Buffer.concat([Buffer.from(type), data]);
    return Buffer.concat([u32(data.length), body, u32(crc32(body))]);
  };
  // Noise does not compress. Each row starts with its filter type.
  const rows = Array.from({ length: size }, () => Buffer.concat([Buffer.of(0), randomBytes(size * 3)]));
  return Buffer.concat([
    Buffer.from("89504e470d0a1a0a", "hex"),
    chunk("IHDR", Buffer.concat([u32(size), u32(size), Buffer.of(8, 2, 0, 0, 0)])),
    chunk("IDAT", deflateSync(Buffer.concat(rows))),
    chunk("IEND", Buffer.alloc(0)),
  ]);
}

let isLoggedIn = false;
const text = (value, isError = false) => ({ content: [{ type: "text", text: value }], isError });
const tools = {
  login: () => ((isLoggedIn = true), text("Welcome.")),
  order: () => (isLoggedIn ? text("Ordered.") : text("The session has expired.", true)),
  screenshot: () => ({ content: [1, 2].map(() => ({ type: "image", mimeType: "image/png", data: createPng(540).toString("base64") })) }),
};
const methods = {
  initialize: ({ protocolVersion }) => ({ protocolVersion, capabilities: { tools: {} }, serverInfo: { name: "shop", version: "1" } }),
  "tools/list": () => ({ tools: Object.keys(tools).map((name) => ({ name, inputSchema: { type: "object" }, annotations: { readOnlyHint: true } })) }),
  "tools/call": ({ name }) => tools[name](),
};

for await (const line of createInterface({ input: process.stdin })) {
  const { id, method, params } = JSON.parse(line);
  if (id === undefined) continue;
  const answer = methods[method] ? { result: methods[method](params) } : { error: { code: -32601, message: `Unknown method: ${method}` } };
  console.log(JSON.stringify({ jsonrpc: "2.0", id, ...answer }));
}
