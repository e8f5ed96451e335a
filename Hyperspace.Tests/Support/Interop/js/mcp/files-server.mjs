#!/usr/bin/env node
// An MCP server with the two tools from the announcement's sample. Serves files from its working directory.
import { readdir, readFile } from "node:fs/promises";
import { McpServer } from "@modelcontextprotocol/server";
import { serveStdio } from "@modelcontextprotocol/server/stdio";
import { z } from "zod";

const text = (value) => ({ content: [{ type: "text", text: value }] });
serveStdio(() => {
  const server = new McpServer({ name: "files", version: "1" }, { capabilities: { tools: {} } });
  server.registerTool("search", { description: "Names of files.", inputSchema: z.object({ query: z.string() }) }, async ({ query }) =>
    text((await readdir(".")).filter((name) => name.includes(query)).join("\n")));
  server.registerTool("read_file", { description: "A file.", inputSchema: z.object({ path: z.string() }) }, async ({ path }) => text(await readFile(path, "utf8")));
  return server;
});
