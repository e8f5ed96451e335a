// Delegates a task over stdio with the official client of the MCP Tasks extension. Prints one line of JSON.
// Usage: node tasks.mjs '{"command":…,"args":[…]}' AGENT
import { Client } from '@modelcontextprotocol/client'
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio'
import { createTaskSessionFromClient, resultFromTaskOutcome } from '@modelcontextprotocol/ext-tasks/client'

const [command, agent] = [JSON.parse(process.argv[2]), process.argv[3]]
const clientInfo = { name: 'tasks', version: '1.0.0' }
const client = new Client(clientInfo, { versionNegotiation: { mode: 'auto' } })
const transport = new StdioClientTransport(command)
await client.connect(transport)

// The SDK does not parse extension responses, so send those requests directly over the same transport.
const waiting = new Map()
const { onmessage } = transport
transport.onmessage = (message, extra) => {
  const answer = waiting.get(message.id)
  if (!answer) return onmessage(message, extra)
  waiting.delete(message.id)
  answer(message.error ? { kind: 'error', error: message.error } : { kind: 'result', result: message.result })
}
const rawDispatch = (request) =>
  new Promise((answer, fail) => {
    const id = `raw-${crypto.randomUUID()}`
    waiting.set(id, answer)
    transport.send({ jsonrpc: '2.0', id, ...request }).catch(fail)
  })
// The agent repeats its question after the first answer.
const cities = ['Rome', 'Oslo']
const session = createTaskSessionFromClient(client, {
  endpointId: 'peer',
  rawDispatch,
  v2RequestFraming: { protocolVersion: '2026-07-28', clientInfo, clientCapabilities: { elicitation: {} } },
  onInputRequest: async ({ params }) => ({ action: 'accept', content: { answer: `${params.message} ${cities.shift()}` } }),
})

const seen = {}
const execution = await session.callTool('delegate', { task: 'hello', agent })
seen.kind = execution.kind
seen.text = resultFromTaskOutcome((await execution.settle()).outcome).content[0].text
const asking = await session.callTool('delegate', { task: 'ask', agent })
seen.answered = resultFromTaskOutcome((await asking.settle()).outcome).content[0].text
const endless = await session.callTool('delegate', { task: 'wait', agent })
await endless.cancel()
seen.cancelled = await endless.result().then((outcome) => outcome.kind ?? outcome.status, (error) => error.name)
await session.close()
await client.close()
console.log(JSON.stringify(seen))
