// The workers of RouteTableTests that are programs. With PORT, serves A2A 1.0 at /current and 0.3 at /legacy with the official SDKs.
// With a file name, is a `task serve` program that stores the ID of a waiting process there.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'

const reverse = bytes => Buffer.from(bytes).reverse()
const describe = ({ text, data, metadata, conversation, isAnswer }, open) =>
  `text=${text} seats=${data?.seats ?? ''} topic=${metadata?.topic ?? ''} answer=${isAnswer ? 1 : 0} open=${open} conversation=${conversation ?? ''};`

function runProgram(pidFile) {
  const { task, taskId, data, files: sent, metadata, conversationId: conversation, answers } = JSON.parse(readFileSync(0, 'utf8'))
  const isAnswer = task === 'ask' && answers.length > 0
  const [text, ...files] = isAnswer ? [answers[0].answer].flat() : [task, ...sent]
  const print = result => console.log(JSON.stringify(result))
  if (text === 'fail') throw new Error('The archive is closed.')
  if (text === 'ask') return print({ state: 'input-required', taskId, question: 'Which city?' })
  if (text === 'count') return print({ total: 1250 })
  if (text === 'wait') return setTimeout(() => {}, 120_000, writeFileSync(pidFile, `${process.pid}`))
  if (text === 'reverse') {
    const path = `${process.env.HYPERSPACE_FILES}/reversed.png`
    writeFileSync(path, reverse(readFileSync(files[0].path)))
    return print({ $file: path })
  }
  const isWaiting = existsSync(pidFile) && existsSync(`/proc/${readFileSync(pidFile, 'utf8')}`)
  print(describe({ text, data, metadata, conversation, isAnswer }, isWaiting ? 1 : 0))
}

const open = new Map()

/** Returns a task's next state and the parts of its status message, in the terms of A2A 1.0. */
function reply({ taskId, contextId: conversation, task }, { parts, metadata }) {
  const { text, data, raw, file } = Object.assign({}, ...parts)
  open.delete(taskId)
  if (text === 'ask' || text === 'wait') open.set(taskId, {})
  if (text === 'fail') return ['failed', { text: 'The archive is closed.' }]
  if (text === 'ask') return ['input-required', { text: 'Which city?' }]
  if (text === 'wait') return ['working', { text: 'I am reading.' }]
  if (text === 'count') return ['completed', { data: { total: 1250 } }]
  if (text === 'reverse') return ['completed', { raw: reverse(Buffer.from(raw ?? file.bytes, 'base64')).toString('base64'), mediaType: 'image/png' }]
  return ['completed', { text: describe({ text, data, metadata, conversation, isAnswer: task }, open.size) }]
}

async function createAgent(url, isLegacy) {
  const name = isLegacy ? '@a2a-js/sdk-0.3' : '@a2a-js/sdk'
  const [types, server, web] = await Promise.all(['', '/server', '/server/express'].map(path => import(name + path)))
  const toLegacy = part => (part.raw ? { kind: 'file', file: { bytes: part.raw, mimeType: part.mediaType } } : { kind: Object.keys(part)[0], ...part })
  const toStatus = (state, part) => ({
    state: isLegacy ? state : `TASK_STATE_${state.toUpperCase().replace('-', '_')}`,
    message: part && { kind: 'message', messageId: crypto.randomUUID(), role: isLegacy ? 'agent' : 'ROLE_AGENT', parts: [isLegacy ? toLegacy(part) : part] },
  })
  const toUpdate = (update, final) =>
    isLegacy ? { kind: 'status-update', final, ...update } : server.AgentEvent.statusUpdate(types.TaskStatusUpdateEvent.fromJSON(update))
  const executor = {
    async execute(request, events) {
      const { taskId, contextId, userMessage } = request
      const task = { kind: 'task', id: taskId, contextId, status: toStatus('submitted') }
      events.publish(isLegacy ? task : server.AgentEvent.task(types.Task.fromJSON(task)))
      const [state, part] = reply(request, isLegacy ? userMessage : types.Message.toJSON(userMessage))
      events.publish(toUpdate({ taskId, contextId, status: toStatus(state, part) }, state !== 'working'))
      if (state === 'working') await new Promise(stop => open.set(taskId, { stop }))
      events.finished()
    },
    async cancelTask(taskId, events) {
      events.publish(toUpdate({ taskId, status: toStatus('canceled') }, true))
      events.finished()
    },
  }
  class Handler extends server.DefaultRequestHandler {
    async cancelTask(params, context) {
      const task = await super.cancelTask(params, context)
      open.get(params.id)?.stop?.()
      open.delete(params.id)
      return task
    }
  }
  const card = { name: 'probe', capabilities: { streaming: true }, supportedInterfaces: [{ url, protocolBinding: 'JSONRPC', protocolVersion: '1.0' }] }
  const requestHandler = new Handler(isLegacy ? card : types.AgentCard.fromJSON(card), new server.InMemoryTaskStore(), executor)
  return web.jsonRpcHandler({ requestHandler, userBuilder: web.UserBuilder.noAuthentication })
}

if (process.argv[2]) runProgram(process.argv[2])
else {
  const { default: express } = await import('express')
  const app = express().use(express.json({ limit: '8mb' }))
  for (const path of ['/current', '/legacy']) app.use(path, await createAgent(`http://127.0.0.1:${process.env.PORT}${path}`, path === '/legacy'))
  app.listen(Number(process.env.PORT), '127.0.0.1', () => console.log('listening'))
}
