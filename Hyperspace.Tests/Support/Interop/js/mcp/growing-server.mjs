// An MCP server on the official SDK whose tool "add" adds a tool. Over HTTP, "disconnect" adds one while no client listens.
// Usage: growing-server.mjs stdio|http serve|reject. "reject" rejects clients that start with initialize. For HTTP, set PORT to the port.
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server'
import { serveStdio } from '@modelcontextprotocol/server/stdio'

const [transport, legacy] = process.argv.slice(2)
const added = []
const listeners = new Set()
const done = () => ({ content: [] })
const handler = createMcpHandler(create, { legacy: legacy === 'serve' ? 'stateless' : legacy })

function create() {
  const server = new McpServer({ name: 'growing', version: '1' })
  const register = name => server.registerTool(name, { description: 'Was added.' }, done)
  added.forEach(register)
  server.registerTool('add', { description: 'Adds a tool.' }, () => {
    added.push(`tool${added.length + 1}`)
    if (transport === 'stdio') register(added.at(-1))
    else handler.notify.toolsChanged()
    return done()
  })
  server.registerTool('disconnect', { description: 'Ends all subscriptions, and adds a tool.' }, () => {
    for (const listener of listeners) listener.destroy()
    added.push('missed')
    return done()
  })
  return server
}

if (transport === 'stdio') {
  serveStdio(create, { legacy })
} else {
  createServer(async (request, response) => {
    if (request.headers['mcp-method'] === 'subscriptions/listen') listeners.add(response)
    const body = request.method === 'POST' ? await buffer(request) : undefined
    const answer = await handler.fetch(new Request(`http://127.0.0.1${request.url}`, { method: request.method, headers: request.headers, body }))
    response.writeHead(answer.status, Object.fromEntries(answer.headers))
    for await (const part of answer.body ?? []) response.write(part)
    response.end()
  }).listen(Number(process.env.PORT), '127.0.0.1', () => console.log('listening'))
}
