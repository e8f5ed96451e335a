// Runs the end-to-end workflow with one unmodified MCP client. Prints a JSON object with the text of each step's response.
// Usage: node clients.mjs CLIENT '{"command":…,"args":[…]}' '{"url":…,"headers":{…}}' TASK
const [client, command, http, task] = [process.argv[2], JSON.parse(process.argv[3]), JSON.parse(process.argv[4]), process.argv[5]];
const textOf = (result) => (result.content ?? result).map?.((c) => c.text ?? '').join('\n') ?? String(result);

async function official(Client, transport, options) {
  const peer = new Client({ name: client, version: '1.0.0' }, options);
  await peer.connect(transport);
  return {
    list: async () => (await peer.listTools()).tools.map((t) => t.name),
    call: async (name, args) => textOf(await peer.callTool({ name, arguments: args })),
    close: () => peer.close(),
  };
}

const clients = {
  'client-stdio': async () => {
    const { Client } = await import('@modelcontextprotocol/client');
    const { StdioClientTransport } = await import('@modelcontextprotocol/client/stdio');
    return official(Client, new StdioClientTransport(command));
  },
  'client-stdio-2026': async () => {
    const { Client } = await import('@modelcontextprotocol/client');
    const { StdioClientTransport } = await import('@modelcontextprotocol/client/stdio');
    return official(Client, new StdioClientTransport(command), { versionNegotiation: { mode: 'auto' } });
  },
  'client-http-2026': async () => {
    const { Client, StreamableHTTPClientTransport } = await import('@modelcontextprotocol/client');
    return official(Client, new StreamableHTTPClientTransport(new URL(http.url), { requestInit: { headers: http.headers } }), {
      versionNegotiation: { mode: 'auto' },
    });
  },
  'sdk-stdio': async () => {
    const { Client } = await import('@modelcontextprotocol/sdk/client/index.js');
    const { StdioClientTransport } = await import('@modelcontextprotocol/sdk/client/stdio.js');
    return official(Client, new StdioClientTransport(command));
  },
  'sdk-http': async () => {
    const { Client } = await import('@modelcontextprotocol/sdk/client/index.js');
    const { StreamableHTTPClientTransport } = await import('@modelcontextprotocol/sdk/client/streamableHttp.js');
    return official(Client, new StreamableHTTPClientTransport(new URL(http.url), { requestInit: { headers: http.headers } }));
  },
  langchain: async () => {
    const { MultiServerMCPClient } = await import('@langchain/mcp-adapters');
    const servers = new MultiServerMCPClient({ mcpServers: { hyperspace: { transport: 'stdio', ...command } } });
    const tools = await servers.getTools();
    return {
      list: () => tools.map((t) => t.name),
      call: async (name, args) => textOf(await tools.find((t) => t.name.endsWith(name)).invoke(args)),
      close: () => servers.close(),
    };
  },
  'ai-sdk': async () => {
    const { createMCPClient } = await import('@ai-sdk/mcp');
    const { Experimental_StdioMCPTransport: Transport } = await import('@ai-sdk/mcp/mcp-stdio');
    const server = await createMCPClient({ transport: new Transport(command) });
    const tools = await server.tools();
    return {
      list: () => Object.keys(tools),
      call: async (name, args) => textOf(await tools[name].execute(args, { messages: [], toolCallId: '1' })),
      close: () => server.close(),
    };
  },
  'openai-agents': async () => {
    const { MCPServerStdio } = await import('@openai/agents');
    // The other clients also wait a minute. This one's default of five seconds fails on a busy machine.
    const server = new MCPServerStdio({ name: 'hyperspace', clientSessionTimeoutSeconds: 60, ...command });
    await server.connect();
    return {
      list: async () => (await server.listTools()).map((t) => t.name),
      call: async (name, args) => textOf(await server.callTool(name, args)),
      close: () => server.close(),
    };
  },
};

const server = await clients[client]();
const steps = { tools: await server.list() };
steps.found = await server.call('find_tools', { task });
const run = /"run": "([^"]+)"/.exec(steps.found)?.[1];
const own = run ? { run } : {};
const tool = /tool: (\S+)/.exec(steps.found)?.[1];
steps.called = await server.call('call_tool', { tool, arguments: { number: 1 }, ...own });
steps.status = await server.call('status', own);
const taskType = `counting-with-${client}`;
steps.reported = await server.call('report_outcome', { task_type: taskType, score: 1, lessons: [{ text: `Counting with ${client} works.`, before: [{ command: 'wc -w' }] }], ...own });
steps.recalled = await server.call('recall', { query: task, task_type: taskType, ...own });
await server.close();
console.log(JSON.stringify(steps));
process.exit(0);
