// Offers one tool of each kind of provider on the seller. The message of a call names the kind of content to return.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { kinds, load, question } from './content.mjs'

const inputSchema = { type: 'object', properties: { message: { type: 'string' }, taskId: { type: 'string' } }, required: ['message'] }
const asking = { state: 'input-required', taskId: 'booking-1', contextId: 'trip-1', question }

/** The number of calls that all providers have served. */
export let served = 0

function reply(message, isAnswer) {
  served++
  return isAnswer ? { text: `Booked ${message}.` } : message === 'question' ? { data: asking } : kinds[message]
}

function toMcpResult({ text, data, files = [], links = [] }) {
  const body = ({ mimeType, base64 }) => (mimeType.startsWith('text/') ? { text: Buffer.from(base64, 'base64').toString() } : { blob: base64 })
  const content = [
    ...(text ? [{ type: 'text', text }] : []),
    ...files.map((file) => ({ type: 'resource', resource: { uri: 'file:///report', mimeType: file.mimeType, ...body(file) } })),
    ...links.map((uri) => ({ type: 'resource_link', uri, name: 'report' })),
  ]
  return { content, ...(data ? { structuredContent: data } : {}) }
}

function toSdkResult({ text, data, files = [], links = [] }) {
  const toFile = (file) => new File([Buffer.from(file.base64, 'base64')], 'report', { type: file.mimeType })
  return text ?? data ?? [...files.map(toFile), ...links.map((link) => new URL(link))]
}

async function listen(handler) {
  const server = createServer(handler).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return `http://127.0.0.1:${server.address().port}`
}

const readBody = async (request) => Buffer.concat(await request.toArray())

export const providers = {
  async 'MCP server'(seller, price) {
    const { createMcpHandler, McpServer } = load('mcp', '@modelcontextprotocol/server')
    const { z } = load('mcp', 'zod')
    const handler = createMcpHandler(() => {
      const server = new McpServer({ name: 'matrix', version: '1' })
      const definition = { description: 'Returns content.', inputSchema: z.object({ message: z.string(), taskId: z.string().optional() }) }
      server.registerTool('content', definition, ({ message, taskId }) => toMcpResult(reply(message, taskId === asking.taskId)))
      return server
    })
    const url = await listen(async (request, response) => {
      const body = request.method === 'POST' ? await readBody(request) : undefined
      const result = await handler.fetch(new Request(url + request.url, { method: request.method, headers: request.headers, body }))
      response.writeHead(result.status, Object.fromEntries(result.headers))
      for await (const chunk of result.body ?? []) response.write(chunk)
      response.end()
    })
    return (await seller.bridge.registerMCPServer({ url: `${url}/mcp`, tools: ['content'], price, audience: 'public' })).toolIds[0]
  },

  async 'A2A agent'(seller, price) {
    const { AgentCard, Task, TaskArtifactUpdateEvent, TaskStatusUpdateEvent } = load('a2a', '@a2a-js/sdk')
    const { AgentEvent, DefaultRequestHandler, InMemoryTaskStore } = load('a2a', '@a2a-js/sdk/server')
    const { agentCardHandler, jsonRpcHandler, UserBuilder } = load('a2a', '@a2a-js/sdk/server/express')
    const agent = {
      async execute({ taskId, contextId, userMessage, task }, events) {
        const { text, data, files = [], links = [] } = reply(userMessage.parts[0].content.value, task !== undefined)
        const report = (status) => events.publish(AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ taskId, contextId, status })))
        // Like many agents, this one does not publish the task again when it receives an answer.
        if (!task) events.publish(AgentEvent.task(Task.fromJSON({ id: taskId, contextId, status: { state: 'TASK_STATE_WORKING' } })))
        if (data === asking) {
          const message = { messageId: crypto.randomUUID(), taskId, contextId, role: 'ROLE_AGENT', parts: [{ text: question }] }
          report({ state: 'TASK_STATE_INPUT_REQUIRED', message })
        } else {
          // Text arrives in two chunks, as from a model.
          const parts = [
            ...(text ? [{ text: text.slice(0, 3) }, { text: text.slice(3) }] : []),
            ...(data ? [{ data }] : []),
            ...files.map((file) => ({ raw: file.base64, mediaType: file.mimeType, filename: 'report' })),
            ...links.map((url) => ({ url, filename: 'report' })),
          ]
          parts.forEach((part, i) => {
            const update = { taskId, contextId, artifact: { artifactId: '1', parts: [part] }, append: i > 0, lastChunk: i === parts.length - 1 }
            events.publish(AgentEvent.artifactUpdate(TaskArtifactUpdateEvent.fromJSON(update)))
          })
          report({ state: 'TASK_STATE_COMPLETED' })
        }
        events.finished()
      },
      async cancelTask() {},
    }
    const app = load('a2a', 'express')()
    const url = await listen(app)
    const card = AgentCard.fromJSON({
      name: 'Content Agent',
      description: 'Returns content.',
      version: '1',
      skills: [{ id: 'content', name: 'Content', description: 'Returns content.', tags: ['content'] }],
      capabilities: { streaming: true },
      supportedInterfaces: [{ url: `${url}/rpc`, protocolBinding: 'JSONRPC', protocolVersion: '1.0' }],
    })
    const requestHandler = new DefaultRequestHandler(card, new InMemoryTaskStore(), agent)
    app.use('/.well-known/agent-card.json', agentCardHandler({ agentCardProvider: requestHandler }))
    app.use('/rpc', jsonRpcHandler({ requestHandler, userBuilder: UserBuilder.noAuthentication }))
    return (await seller.bridge.announceA2AAgent({ agentCard: url, price, audience: 'public' })).toolId
  },

  async 'HTTP tool'(seller, price) {
    const url = await listen(async (request, response) => {
      const { message, taskId } = JSON.parse(await readBody(request))
      const content = reply(message, taskId === asking.taskId)
      const [type, body] = content.data ? ['application/json', JSON.stringify(content.data)]
        : content.text ? ['text/plain; charset=utf-8', content.text]
        : message === 'file' ? [content.files[0].mimeType, Buffer.from(content.files[0].base64, 'base64')]
        : ['application/vnd.hyperspace.blocks+json', JSON.stringify(toMcpResult(content).content)]
      response.writeHead(200, { 'content-type': type }).end(body)
    })
    return (await seller.tool.register({ name: 'http-content', description: 'Returns content.', inputSchema, price, audience: 'public', provider: { type: 'http', url } })).toolId
  },

  async 'SDK function'(seller, price) {
    const run = ({ message, taskId }) => toSdkResult(reply(message, taskId === asking.taskId))
    return (await seller.tool.offer(run, { name: 'function-content', description: 'Returns content.', inputSchema, price, audience: 'public' })).id
  },

  async 'SDK worker'(seller, price) {
    const work = ({ task, answers: [city], ask }) => {
      const content = reply(city?.answer ?? task, task === 'question' && city?.question === question)
      return content.data === asking ? ask(question) : toSdkResult(content)
    }
    return (await seller.recursive.serve('content', work, { price, audience: 'public', description: 'Returns content.', atOnce: 2 })).id
  },
}
