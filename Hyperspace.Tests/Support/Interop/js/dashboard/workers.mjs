// Workers and batches for the browser tests.
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { until } from './peers.mjs'

export const price = 0.01

/**
 * Serves a task type at a peer until the test ends. The handler returns the output, or throws to reject the task.
 * Returns the list of the tasks that the worker has received, once the caller knows the worker.
 */
export async function serve(test, { at, caller }, taskType, handle) {
  const token = await readFile(join(at.home, '.hyperspace/api-token'), 'utf8')
  const socket = new WebSocket(`${at.url.replace('http', 'ws')}ws?token=${token}`)
  test.after(() => socket.close())
  await once(socket, 'open')
  let lastId = 0
  const send = (method, params) => socket.send(JSON.stringify({ jsonrpc: '2.0', id: ++lastId, method, params }))
  const received = []
  socket.addEventListener('message', ({ data }) => {
    const { method, params: task } = JSON.parse(data)
    if (method !== 'recursive.task') return
    received.push(task)
    Promise.try(handle, task).then(
      output => send('recursive.complete', { taskId: task.taskId, output }),
      error => send('recursive.fail', { taskId: task.taskId, error: error.message, rejected: true }),
    )
  })
  send('recursive.serve', { taskType, price, description: `Works on ${taskType}` })
  await until(`the worker of ${taskType}`, async () =>
    (await caller.call('tool.list', { includeCircles: true })).some(tool => tool.name === `task.${taskType}`),
  )
  return received
}

/** Runs the tasks "Row 0", "Row 1" and so on in a new session, one after another, and ends the session. */
export async function runBatch(peer, { agentId, taskType, rows, budget, taskBudget }) {
  const { id: sessionId } = await peer.call('state.begin', { budget, agentId })
  const tasks = []
  for (let row = 0; row < rows; row++) tasks.push(await peer.call('recursive.run', { task: `Row ${row}`, taskType, sessionId, budget: taskBudget }))
  await peer.call('state.end', { sessionId })
  return { sessionId, tasks }
}

/** Waits until a session has a number of completed tasks and no open one, and returns the session. */
export const untilCompleted = (peer, sessionId, completed) =>
  until(`${completed} completed tasks`, async () => {
    const session = await peer.call('state.get', { sessionId, from: -1 })
    return session.tasks.completed === completed && session.runningTasks === 0 && session
  })

/** Waits until a peer's ledger shows an income for a task type. */
export const untilEarned = (peer, taskType, amount) =>
  until(`${taskType} to earn ${amount}`, async () => {
    const income = await peer.call('ledger.income', { by: 'tool' })
    return (income.find(sum => sum.name === `task.${taskType}`)?.amount ?? 0) === amount
  })
