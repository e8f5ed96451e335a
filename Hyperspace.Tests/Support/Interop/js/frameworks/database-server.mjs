// An MCP server whose tool fails in the form of DBHub: with isError, and JSON in its text.
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js'
import { StdioServerTransport } from '@modelcontextprotocol/sdk/server/stdio.js'
import { z } from 'zod'

const error = 'Invalid reason: expected a reason code such as RC-DAMAGED or RC-LATE.'
const server = new McpServer({ name: 'database', version: '1' })
server.registerTool('query', { description: 'Finds an order.', inputSchema: { order: z.string(), reason: z.string() } }, ({ reason }) =>
  reason.startsWith('RC-')
    ? { content: [{ type: 'text', text: 'Found.' }] }
    : { content: [{ type: 'text', text: JSON.stringify({ success: false, error, code: 'EXECUTION_ERROR' }, null, 2) }], isError: true },
)
await server.connect(new StdioServerTransport())
