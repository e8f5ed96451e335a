// A set has an agent's `instructions` and `tools`, `train` and `test` cases, and a function `review`, which returns a correction for a wrong result.
// If it has a function `judge`, that function scores the test results instead.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createRandom } from './random.mjs'

const jobs = { queues: "You route a bank's customer messages to queues.", finer: 'You choose the US GAAP tag of a number in a financial report.' }

/** Reads the set NAME.jsonl, with NAME.prompt or NAME.options. */
export function readSet(folder, name) {
  const path = extension => join(folder, `${name}.${extension}`)
  const lines = extension => readFileSync(path(extension), 'utf8').trim().split(/\r?\n/)
  const cases = lines('jsonl').map(line => JSON.parse(line))
  return {
    instructions: existsSync(path('prompt'))
      ? lines('prompt').join('\n')
      : `${jobs[name] ?? 'You classify messages.'} Answer with only one of: ${lines('options').join(', ')}`,
    tools: {},
    train: cases.filter(({ split }) => split === 'train'),
    test: cases.filter(({ split }) => split === 'test'),
    review: ({ right }, { answer }) => (normalize(answer) === normalize(right) ? undefined : right),
  }
}

/** Returns the cases, of which a share has another case's right answer instead of its own. */
export function mislabel(cases, share, seed) {
  const { pick } = createRandom(seed)
  const chosen = new Set()
  while (chosen.size < Math.round(share * cases.length)) chosen.add(pick(cases))
  return cases.map(item => (chosen.has(item) ? { ...item, right: pick(cases.filter(other => other.right !== item.right)).right } : item))
}

// Case, surrounding punctuation and the order of a call's arguments do not count.
function normalize(answer) {
  const text = answer.toLowerCase().replace(/^[\s`*"]+|[\s`*".]+$/g, '')
  const [, name, parameters] = text.match(/^(\w+)\((.*)\)$/) ?? []
  return name ? `${name}(${parameters.split(/,\s*/).sort()})` : text
}
