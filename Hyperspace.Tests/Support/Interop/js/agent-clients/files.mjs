// Delegates a task with the AI SDK's MCP client. Prints what its model receives, and the contents of each link.
// Usage: node files.mjs URL TOKEN AGENT
import { createMCPClient } from '@ai-sdk/mcp'

const [url, token, agent] = process.argv.slice(2)
const client = await createMCPClient({ transport: { type: 'http', url, headers: { authorization: `Bearer ${token}` } } })
const { delegate } = await client.tools()
const output = await delegate.execute({ task: 'Draw.', agent }, { messages: [], toolCallId: '1' })
const links = JSON.stringify(output).match(/hyperspace:[\w/]+/g)
const linked = await Promise.all(links.map(async uri => (await client.readResource({ uri })).contents[0]))
console.log(JSON.stringify({ shown: (await delegate.toModelOutput({ output })).value, linked, types: output.content.map(block => block.type) }))
await client.close()
