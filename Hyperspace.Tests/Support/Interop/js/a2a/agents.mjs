// A scriptable A2A agent built on the official SDKs. Serves A2A 1.0 at /rpc and /http, and A2A 0.3 at /legacy.
import express from 'express'
import { AgentCard, Message, Task, TaskArtifactUpdateEvent, TaskStatusUpdateEvent } from '@a2a-js/sdk'
import { AgentEvent, DefaultRequestHandler, InMemoryTaskStore } from '@a2a-js/sdk/server'
import { agentCardHandler, jsonRpcHandler, restHandler, UserBuilder } from '@a2a-js/sdk/server/express'
import * as legacy from '@a2a-js/sdk-0.3/server'
import * as legacyExpress from '@a2a-js/sdk-0.3/server/express'

const port = Number(process.env.PORT)
const url = `http://127.0.0.1:${port}`
const skills = [{ id: 'report', name: 'Reports', description: 'Writes reports about zeppelins.', tags: ['Zeppelin history'] }]
const common = { name: 'Zeppelin Researcher', description: 'Knows airships.', version: '1', skills, defaultInputModes: ['text', 'application/json'], defaultOutputModes: ['text'] }
const pixel = 'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=='
const waiting = new Map()
const cancelled = []
const started = []

/** Yields the response to a message in A2A 1.0 terms: a sequence of task states, or a message. */
function* work(text, data, isAnswer, given) {
  const [verb, ...rest] = (text ?? 'echo').split(' ')
  const said = (state, words) => ({ status: { state: `TASK_STATE_${state}`, ...(words ? { message: words } : {}) } })
  if (isAnswer) yield { ...said('COMPLETED'), parts: [{ text: `${text} it is.` }] }
  else if (verb === 'hello') yield { message: [{ text: `Hello, ${rest.join(' ')}.` }, ...(data ? [{ data }] : [])] }
  else if (verb === 'cancelled') yield { message: [{ data: { cancelled: cancelled.length } }] }
  else if (verb === 'started') yield { message: [{ data: started.filter(first => first === rest.join(' ')).length }] }
  else if (verb === 'proceed') yield { message: [{ text: `${waiting.get('slow')?.()}` }] }
  else if (verb.startsWith('{')) yield { message: [{ text: JSON.stringify(given) }] }
  else if (verb === 'echo') yield { message: given }
  else if (verb === 'ask') yield said('INPUT_REQUIRED', 'Which city?')
  else if (verb === 'fail') yield said('FAILED', 'The archive is closed.')
  else if (verb === 'narrate') {
    yield said('SUBMITTED')
    for (const words of rest.join(' ').split('|')) yield said('WORKING', words)
    yield said('COMPLETED')
  } else {
    yield said('WORKING', 'I am reading.')
    if (verb === 'total') {
      for (const chunk of ['The to', 'tal is 1', '2', '50 EUR.']) yield { chunk }
      yield said('COMPLETED', 'Done.')
    } else if (verb === 'report') {
      const report = { raw: Buffer.from('# Zeppelins').toString('base64'), mediaType: 'text/markdown', filename: 'report.md' }
      yield { ...said('COMPLETED'), parts: [{ text: 'They fly.' }, { data: { pages: 2 } }, report, { raw: pixel, mediaType: 'image/png', filename: 'zeppelin.png' }] }
    }
  }
}

const message = (contextId, taskId, parts) => ({ messageId: crypto.randomUUID(), contextId, taskId, role: 'ROLE_AGENT', parts })

const agent = {
  async execute({ taskId, contextId, userMessage, task }, events) {
    const given = Message.toJSON(userMessage).parts
    let [isNew, append] = [!task, false]
    started.push(given[0].text ?? 'a file')

    // The SDK requires a stream to start with the task, so an answer's stream starts with the question.
    if (task) events.publish(AgentEvent.task(task))
    for (const { message: said, status, parts, chunk } of work(given[0].text, given[1]?.data, task !== undefined, given)) {
      if (said) events.publish(AgentEvent.message(Message.fromJSON(message(contextId, '', said))))
      else if (chunk) {
        const artifact = { artifactId: '1', parts: [{ text: chunk }] }
        events.publish(AgentEvent.artifactUpdate(TaskArtifactUpdateEvent.fromJSON({ taskId, contextId, artifact, append })))
        append = true
      }
      else {
        if (status.message) status.message = message(contextId, taskId, [{ text: status.message }])
        const artifact = { artifactId: '1', parts }
        if (isNew) events.publish(AgentEvent.task(Task.fromJSON({ id: taskId, contextId, status, artifacts: parts ? [artifact] : [] })))
        else {
          if (parts) events.publish(AgentEvent.artifactUpdate(TaskArtifactUpdateEvent.fromJSON({ taskId, contextId, artifact, lastChunk: true })))
          events.publish(AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ taskId, contextId, status })))
        }
        isNew = false
      }
    }
    if (given[0].text === 'slow') {
      await new Promise((proceed) => waiting.set('slow', proceed))
      for (const [name, text] of [['remark', 'I have counted.'], ['total', '1250']])
        events.publish(AgentEvent.artifactUpdate(TaskArtifactUpdateEvent.fromJSON({ taskId, contextId, artifact: { artifactId: name, name, parts: [{ text }] } })))
      events.publish(AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ taskId, contextId, status: { state: 'TASK_STATE_COMPLETED' } })))
    }
    if (given[0].text === 'wait') await new Promise((stop) => waiting.set(taskId, stop))
    events.finished()
  },
  async cancelTask(taskId, events) {
    waiting.get(taskId)?.()
    cancelled.push(taskId)
    events.publish(AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ taskId, status: { state: 'TASK_STATE_CANCELED' } })))
    events.finished()
  },
}

const legacyPart = (part) => (part.kind ? part
  : part.text !== undefined ? { kind: 'text', text: part.text }
  : part.data !== undefined ? { kind: 'data', data: part.data }
  : { kind: 'file', file: { bytes: part.raw, mimeType: part.mediaType, name: part.filename } })

const legacyAgent = {
  async execute({ taskId, contextId, userMessage, task }, events) {
    const given = userMessage.parts
    const say = (parts) => ({ kind: 'message', messageId: crypto.randomUUID(), contextId, role: 'agent', parts: parts.map(legacyPart) })
    if (task) events.publish(task)
    for (const step of work(given[0].text, given[1]?.data, task !== undefined, given)) {
      if (step.message) events.publish(say(step.message))
      else if (step.chunk)
        events.publish({ kind: 'artifact-update', taskId, contextId, append: true, artifact: { artifactId: '1', parts: [legacyPart({ text: step.chunk })] } })
      else {
        const state = step.status.state.slice('TASK_STATE_'.length).toLowerCase().replace('_', '-')
        const status = { state, ...(step.status.message ? { message: say([{ text: step.status.message }]) } : {}) }
        events.publish({ kind: 'task', id: taskId, contextId, status, artifacts: step.parts ? [{ artifactId: '1', parts: step.parts.map(legacyPart) }] : [] })
      }
    }
    events.finished()
  },
  async cancelTask() {},
}

const supportedInterfaces = [
  { url: `${url}/rpc`, protocolBinding: 'JSONRPC', protocolVersion: '1.0' },
  { url: `${url}/http`, protocolBinding: 'HTTP+JSON', protocolVersion: '1.0' },
]
const card = AgentCard.fromJSON({ ...common, capabilities: { streaming: true }, supportedInterfaces })
const legacyCard = { ...common, name: 'Old Researcher', protocolVersion: '0.3.0', url: `${url}/legacy`, capabilities: { streaming: true } }
const requestHandler = new DefaultRequestHandler(card, new InMemoryTaskStore(), agent)
const legacyHandler = new legacy.DefaultRequestHandler(legacyCard, new legacy.InMemoryTaskStore(), legacyAgent)
const userBuilder = UserBuilder.noAuthentication

let refusals = 0
express()
  .use((_, response, next) => (response.on('finish', () => (refusals += response.statusCode === 413)), next()))
  .get('/refusals', (_, response) => response.json(refusals))
  .use('/.well-known/agent-card.json', agentCardHandler({ agentCardProvider: requestHandler }))
  .use('/rpc', jsonRpcHandler({ requestHandler, userBuilder }))
  .use('/http', restHandler({ requestHandler, userBuilder }))
  .use('/old-card.json', legacyExpress.agentCardHandler({ agentCardProvider: legacyHandler }))
  .use('/legacy', legacyExpress.jsonRpcHandler({ requestHandler: legacyHandler, userBuilder: legacyExpress.UserBuilder.noAuthentication }))
  .listen(port, '127.0.0.1', () => console.log('listening'))
