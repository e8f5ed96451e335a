// Calls a tool through each interface of the buyer with that protocol's official client, and answers the tool's question if it asks one.
// Each call returns the content in the neutral form of content.mjs.
import { isDeepStrictEqual } from 'node:util'
import { answer, load } from './content.mjs'

const budget = 0.1
const toBase64 = (text) => Buffer.from(text).toString('base64')

function parseObject(text) {
  try {
    const value = JSON.parse(text)
    return typeof value === 'object' ? value : undefined
  } catch {
    return undefined
  }
}

/** Merges pieces of content. Text that only repeats the data is not content of its own. */
function merge(pieces) {
  const collect = (name) => pieces.map((piece) => piece[name]).filter((value) => value !== undefined && value !== null)
  const [text, data, files, links] = [collect('text').join(''), collect('data'), collect('file'), collect('link')]
  return {
    ...(text && !(data.length === 1 && isDeepStrictEqual(parseObject(text), data[0])) ? { text } : {}),
    ...(data.length > 0 ? { data: data.length === 1 ? data[0] : data } : {}),
    ...(files.length > 0 ? { files } : {}),
    ...(links.length > 0 ? { links } : {}),
  }
}

const fromBlock = ({ type, text, uri, resource }) =>
  type === 'text' ? { text }
  : type === 'resource_link' ? { link: uri }
  : { file: { mimeType: resource.mimeType, base64: resource.blob ?? toBase64(resource.text) } }

/** Reads a value that consists of parts, and downloads its files. Returns undefined for plain text or data. */
async function fromValue(value) {
  const parts = value?.$parts?.map((part) => part.content) ?? [value].flat()
  const read = async (part) =>
    part.$file ? { file: { mimeType: part.mimeType, base64: toBase64(await part.bytes()) } }
    : part.$link ? { link: part.$link }
    : { [typeof part === 'string' ? 'text' : 'data']: part }
  return parts.some((part) => part?.$file || part?.$link) ? Promise.all(parts.map(read)) : undefined
}

async function connectMcp({ url, token }) {
  const { Client, StreamableHTTPClientTransport } = load('agent-clients', '@modelcontextprotocol/client')
  const client = new Client({ name: 'matrix', version: '1' })
  const headers = { authorization: `Bearer ${token}`, 'hyperspace-run': crypto.randomUUID() }
  await client.connect(new StreamableHTTPClientTransport(new URL('mcp', url), { requestInit: { headers } }))

  // Reads a result as a model does: follows the instructions for further parts, and sets the server's notes aside.
  return async (name, args) => {
    const [blocks, notes] = [[], []]
    for (let next = { name, arguments: args }; next; ) {
      const { content, isError } = await client.callTool(next)
      if (isError) throw new Error(JSON.stringify(content))
      if (JSON.stringify(content).length > 70_000) throw new Error('A part exceeds the size that clients accept.')
      next = undefined
      for (const block of content) {
        const [, taskId, part] = /^Part \d+ of \d+\. .*?(?:"task_id": "(\w+)" and )?"part": (\d+)/.exec(block.text) ?? []
        if (part) next = taskId ? { name: 'status', arguments: { task_id: taskId, part: +part } } : { name, arguments: { ...args, part: +part } }
        else if (/^(Cost: |File reference: |The task (went to|is waiting))/.test(block.text)) notes.push(block.text)
        else if (block.uri?.startsWith('hyperspace://file/')) blocks.push({ resource: (await client.readResource({ uri: block.uri })).contents[0] })
        else blocks.push(block)
      }
    }
    // A text file is shown as text, and its reference tells its type.
    const textFile = notes.map((note) => parseObject(note.replace('File reference: ', ''))).find((file) => file?.mimeType?.startsWith('text/'))
    if (textFile) blocks.splice(0, Infinity, { resource: { mimeType: textFile.mimeType, text: blocks.map((block) => block.text).join('') } })
    return { notes, content: merge(blocks.map((block) => (parseObject(block.text) ? { data: parseObject(block.text) } : fromBlock(block)))) }
  }
}

/** Answers the question of a tool that was called directly. */
async function converse(call, message) {
  const first = await call({ message })
  return first.data?.state === 'input-required' ? { asked: first.data.question, ...(await call({ message: answer, taskId: first.data.taskId })) } : first
}

function requireSameTask(first, second) {
  if (first !== second) throw new Error(`The answer started task ${second} instead of continuing ${first}.`)
}

export const interfaces = {
  async 'tool.invoke'({ sdk }) {
    const session = await sdk.state.begin({ budget: { max: 1 } })
    return (toolId, message) =>
      converse(async (params) => {
        const { ok, error, content, structured, blocks, leftOut } = await sdk.tool.invoke({ toolId, params, sessionId: session.id })
        if (!ok || leftOut) throw new Error(error ?? leftOut)
        return merge((await fromValue(structured)) ?? [...(blocks.length > 0 ? blocks.map(fromBlock) : [{ text: content }]), { data: structured }])
      }, message)
  },

  async 'recursive.run'({ sdk }) {
    return async (tool, message) => {
      const first = await sdk.recursive.run({ task: message, plan: { steps: [{ id: 'only', tool }] }, budget })
      const asked = first.status === 'input-required' ? { asked: first.questions[0].text } : {}
      if (asked.asked) await sdk.recursive.answer({ taskId: first.taskId, input: answer })
      const { status, error, output, text } = await sdk.recursive.get({ taskId: first.taskId, wait: true })
      if (status !== 'completed') throw new Error(`${status}: ${error}`)
      const isText = typeof output === 'string'
      return { ...asked, ...merge((await fromValue(output)) ?? (isText ? [{ text: output }] : [{ text }, { data: output }])) }
    }
  },

  async 'MCP call_tool'(buyer) {
    const call = await connectMcp(buyer)
    return (tool, message) => converse(async (params) => (await call('call_tool', { tool, arguments: params })).content, message)
  },

  async 'MCP delegate'(buyer) {
    const call = await connectMcp(buyer)
    return async (agent, message) => {
      const { notes, content } = await call('delegate', { task: message, agent })
      const taskId = /Call delegate with "task_id": "(\w+)"/.exec(notes.join())?.[1]
      return taskId ? { asked: content.text, ...(await call('delegate', { task: answer, task_id: taskId })).content } : content
    }
  },

  async A2A({ url, token }) {
    const { SendMessageRequest, Task } = load('a2a', '@a2a-js/sdk')
    const { ClientFactory, DefaultAgentCardResolver, JsonRpcTransportFactory } = load('a2a', '@a2a-js/sdk/client')
    const fetchImpl = (to, init = {}) => fetch(to, { ...init, headers: { ...Object.fromEntries(new Headers(init.headers)), authorization: `Bearer ${token}` } })
    const factory = new ClientFactory({ transports: [new JsonRpcTransportFactory({ fetchImpl })], cardResolver: new DefaultAgentCardResolver({ fetchImpl }) })
    const fromPart = ({ text, data, url: link, raw, mediaType }) => (raw ? { file: { mimeType: mediaType, base64: raw } } : { text, data, link })
    return async (tool, message) => {
      const client = await factory.createFromUrl(new URL(`a2a/${tool}/.well-known/agent-card.json`, url).href, '')
      const send = async (text, taskId) => {
        const request = { message: { messageId: crypto.randomUUID(), role: 'ROLE_USER', parts: [{ text }], taskId } }
        return Task.toJSON(await client.sendMessage(SendMessageRequest.fromJSON(request)))
      }
      const first = await send(message)
      const asked = first.status.state === 'TASK_STATE_INPUT_REQUIRED' ? { asked: first.status.message.parts[0].text } : {}
      const task = asked.asked ? await send(answer, first.id) : first
      requireSameTask(first.id, task.id)
      if (task.status.state !== 'TASK_STATE_COMPLETED') throw new Error(JSON.stringify(task.status))
      return { ...asked, ...merge(task.artifacts.flatMap((artifact) => artifact.parts).map(fromPart)) }
    }
  },

  async 'Agent Protocol'({ url, token }) {
    const { Client } = load('agent-protocol', '@langchain/langgraph-sdk')
    const client = new Client({ apiUrl: new URL('agent-protocol', url).href, apiKey: token, callerOptions: { maxRetries: 0 } })
    const fromContent = (block) =>
      block.type === 'text' ? { text: block.text }
      : block.source_type === 'url' ? { link: block.url }
      : { file: { mimeType: block.mime_type, base64: block.data ?? toBase64(block.text) } }
    return async (tool, message) => {
      const { thread_id } = await client.threads.create()
      const runs = []
      const onRunCreated = ({ run_id }) => runs.push(run_id)
      const first = await client.runs.wait(thread_id, tool, { input: { messages: [{ role: 'user', content: message }] }, onRunCreated })
      const asked = first.__interrupt__ ? { asked: first.__interrupt__[0].value } : {}
      const { messages, ...values } = asked.asked ? await client.runs.wait(thread_id, tool, { command: { resume: answer }, onRunCreated }) : first
      requireSameTask(runs[0], runs.at(-1))
      const { content } = messages.at(-1)
      const pieces = typeof content === 'string' ? [{ text: content }] : content.map(fromContent)
      if (Object.keys(values).length > 0) {
        // Data is in the thread's state, and its JSON is the reply's last line.
        const last = pieces.at(-1)
        const lines = last.text.split('\n')
        if (!isDeepStrictEqual(parseObject(lines.pop()), values)) throw new Error(`The reply does not end with its data: ${last.text}`)
        Object.assign(last, { text: lines.join('\n'), data: values })
      }
      return { ...asked, ...merge(pieces) }
    }
  },
}
