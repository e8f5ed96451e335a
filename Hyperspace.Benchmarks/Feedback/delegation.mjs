import { setTimeout as delay } from 'node:timers/promises'

const atOnce = 100
const feedbackTimeoutMs = 120_000

/** A buyer that delegates each case as a task. Its worker is an `Agent` at another peer, and the buyer has no model. */
export class Buyer {
  #client
  #worker
  #taskType
  #rated = 0

  /** @param worker The worker's `client` and `agent`. */
  constructor(client, worker, taskType) {
    this.#client = client
    this.#worker = worker
    this.#taskType = taskType
  }

  get reflections() {
    return this.#worker.agent.reflections
  }

  /** Delegates the cases within the circle, rates each task as `rate` says, and waits until the worker's model has read the ratings. */
  async train(cases, rate, isRecorded) {
    const results = await this.#delegate(cases, isRecorded, {})
    for (const [index, result] of results.entries()) {
      result.feedback = rate(cases[index], result)
      if (!result.feedback) continue
      const { hint } = await this.#client.recursive.rate({ taskId: result.taskId, ...result.feedback, reward: Number(result.feedback.reward) })
      if (hint) throw new Error(hint)
      this.#rated++
    }
    await this.#waitForFeedback()
    await this.#worker.agent.flush()
    return results
  }

  /** Delegates the cases to any worker, with the buyer's lessons. */
  test(cases) {
    return this.#delegate(cases, false, { audience: 'public', shareLessons: true })
  }

  async #delegate(cases, isRecorded, options) {
    const results = new Map()
    const answer = async ({ task }) => {
      const item = cases.find(item => item.task === task)
      results.set(item, await this.#worker.agent.answer(item, isRecorded))
      return results.get(item).answer
    }
    const offer = await this.#worker.client.recursive.serve(this.#taskType, answer, { audience: 'public', atOnce })
    try {
      return await Promise.all(cases.map(async item => ({ taskId: await this.#run(item, options), ...results.get(item) })))
    } finally {
      await offer.close()
    }
  }

  async #run({ task }, options) {
    const { taskId, status, error } = await this.#client.recursive.run({ task, taskType: this.#taskType, ...options })
    if (status !== 'completed') throw new Error(`A task did not complete. ${error}`)
    return taskId
  }

  async #waitForFeedback() {
    for (const end = Date.now() + feedbackTimeoutMs; Date.now() < end; await delay(500)) {
      const { playbooks } = await this.#worker.client.playbook.status({ taskType: this.#taskType })
      if (playbooks[0]?.progress.rated >= this.#rated) return
    }
    throw new Error(`The worker's peer did not receive all ${this.#rated} ratings.`)
  }
}
