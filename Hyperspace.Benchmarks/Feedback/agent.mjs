import { randomUUID } from 'node:crypto'
import { HyperspaceMiddleware } from '@hyperspace/sdk/ai'
import { generateText, stepCountIs, wrapLanguageModel } from 'ai'

const maxSteps = 3
const maxAttempts = 20
// With the default wait, a busy machine would lose lessons.
const maxWaitMs = 10_000

class MissingLessonsError extends Error {}

const isMissingLessons = error => error instanceof MissingLessonsError
const isPeerBusy = error => error.name === 'TimeoutError' || error.code === 'NO_PEER'

/** Returns a model whose first response is a case's `firstCalls`, if it has any. Every trial's agent then sees the same records. */
export function withFirstCalls(model, { firstCalls }) {
  const content = firstCalls?.map(({ name, input }, index) => ({ type: 'tool-call', toolCallId: `c${index}`, toolName: name, input: JSON.stringify(input) }))
  const isFirstStep = ({ prompt }) => prompt[0].role === 'system' && prompt.at(-1).role === 'user'
  const wrapGenerate = ({ params, doGenerate }) => (content && isFirstStep(params) ? respond(content, 'tool-calls') : doGenerate())
  return wrapLanguageModel({ model, middleware: { wrapGenerate } })
}

/** Runs one case, and returns its reviewed result. */
export async function solve(set, item, model, providerOptions) {
  const { instructions, tools } = set
  const result = await generateText({ model, instructions, tools, prompt: item.task, stopWhen: stepCountIs(maxSteps), providerOptions })
  const calls = result.steps.flatMap(step => step.toolCalls).map(({ toolName, input }) => ({ name: toolName, input }))
  const outcome = { task: item.task, answer: result.text, calls }
  return { ...outcome, isRight: !set.review(item, outcome), tokens: result.totalUsage.totalTokens ?? 0, ...result.providerMetadata?.hyperspace }
}

/** An agent with the middleware, at one peer. */
export class Agent {
  /** The tokens and characters of each request that the middleware sent to the model, audits included. */
  reflections = []
  #set
  #model
  #options
  #middleware

  /** @param options The middleware's options. */
  constructor(set, model, options) {
    this.#set = set
    this.#model = model
    this.#options = options
    this.#middleware = new HyperspaceMiddleware({ ...options, maxWaitMs })
  }

  /** Runs one case. If it is recorded, the model repeats the data's answer. */
  answer(item, isRecorded, schedule = generate => generate()) {
    return this.#solve(item, (_, generate) => schedule(isRecorded ? () => respond([{ type: 'text', text: item.answer }], 'stop') : generate))
  }

  flush() {
    return this.#middleware.flush()
  }

  /** Runs the cases, sends the feedback that `rate` returns for each, and flushes. */
  async train(cases, rate, isRecorded) {
    const results = await runBatch(cases, async (item, schedule) => {
      const result = await this.answer(item, isRecorded, schedule)
      const feedback = rate(item, result)
      if (feedback) await retry(isPeerBusy, () => this.#middleware.feedback(result.runId, feedback))
      return { ...result, feedback }
    })
    await this.#middleware.flush()
    return results
  }

  /** Runs the cases without feedback. A run that lacks its lessons starts again as another conversation. */
  async test(cases) {
    const results = await runBatch(cases, (item, schedule) => retry(isMissingLessons, () => this.#solveWithLessons(item, schedule)))
    await this.#middleware.flush()
    return results
  }

  async #solveWithLessons(item, schedule) {
    const { client, taskType } = this.#options
    const hasLessons = async () => (await client.playbook.show({ taskType, task: item.task, tools: Object.keys(this.#set.tools) })).lessons.length > 0
    const result = await this.#solve(item, async (systemPrompt, generate) => {
      if (systemPrompt === this.#set.instructions && (await hasLessons())) throw new MissingLessonsError(`'${item.task}' received none of its lessons.`)
      return schedule(generate)
    })
    // Such a run still receives the lessons about errors, so its prompt can pass the check above.
    if (result.heldOut) throw new MissingLessonsError(`'${item.task}' was held out.`)
    return result
  }

  // Intercepts requests between the middleware and the server. Only the agent's own requests have a system prompt.
  #solve(item, send) {
    const wrapGenerate = ({ params, doGenerate }) => {
      const [{ role, content }] = params.prompt
      return role === 'system' ? send(content, doGenerate) : this.#reflect(content, doGenerate)
    }
    const model = this.#middleware.wrap(withFirstCalls(wrapLanguageModel({ model: this.#model, middleware: { wrapGenerate } }), item))
    return solve(this.#set, item, model, { hyperspace: { conversation: randomUUID() } })
  }

  async #reflect(prompt, generate) {
    const response = await generate()
    const { inputTokens, outputTokens } = response.usage
    const characters = [...prompt, ...response.content].map(part => part.text ?? '').join('').length
    this.reflections.push({ input: inputTokens.total ?? 0, output: outputTokens.total ?? 0, characters })
    return response
  }
}

/** Starts the runs in order, sends their model requests concurrently, and ends them in order. A run passes each request to `schedule`. */
async function runBatch(cases, run) {
  const allStarted = Promise.withResolvers()
  const runs = []
  for (const item of cases) {
    const previous = runs.at(-1)
    const started = Promise.withResolvers()
    const schedule = async generate => {
      started.resolve()
      await allStarted.promise
      const response = await generate()
      if (!response.content.some(part => part.type === 'tool-call')) await previous
      return response
    }
    runs.push(run(item, schedule))
    await Promise.race([started.promise, runs.at(-1)])
  }
  allStarted.resolve()
  return Promise.all(runs)
}

async function retry(isTransient, action) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await action()
    } catch (error) {
      if (!isTransient(error) || attempt === maxAttempts) throw error
    }
  }
}

function respond(content, reason) {
  return { content, finishReason: { unified: reason }, usage: { inputTokens: {}, outputTokens: {} }, warnings: [] }
}
