// "Ratings" and "Runs and lessons". Each record here also has its gossip `topic` and its index `keys`.
import { indexKey } from './discovery.mjs'
import { open, seal } from './envelopes.mjs'
import { check, hex, sha256 } from './schemas.mjs'

export const ratingsTopic = payee => `hyperspace/reputation/${payee}`
export const runsTopic = taskType => `hyperspace/trajectories/${taskType}`
const ratingSlot = (receipt, scope) => `rating/${receipt.peer}/${scope}/${sha256(receipt.value.requestId)[0] % 2}`
const hasBytes = (text, max) => text !== '' && Buffer.byteLength(text) <= max

/** Verifies a receipt that entitles `payer` to a rating. */
export function openReceipt (bytes, payer) {
  const receipt = open(bytes, 'hyperspace.service-receipt')
  const { requestId, tool, currency, amountMicro } = receipt.value
  check(receipt.value.payer === payer && receipt.peer !== payer, 'the receipt is for another payer')
  check(requestId && tool && /^[A-Z0-9]{2,12}$/.test(currency) && amountMicro > 0, 'the receipt is incomplete')
  check(receipt.expiresMs === 0 && Date.now() - receipt.wallMs <= 90 * 86_400_000, 'the receipt expires, or is too old')
  return receipt
}

export function openRating (bytes) {
  const rating = open(bytes, 'hyperspace.rating')
  const receipt = openReceipt(rating.value.receipt, rating.peer)
  check(rating.expiresMs === 0 && Math.abs(rating.value.value) <= 100, 'the rating is invalid')
  return { ...rating, receipt, topic: ratingsTopic(receipt.peer), keys: [indexKey('ratings', receipt.peer)] }
}

export function openRun (bytes) {
  const run = open(bytes, 'hyperspace.trajectory')
  const { taskType, reward, steps } = run.value
  check(/^(?!.*\.\.)[a-z0-9][a-z0-9._-]{0,63}$/.test(taskType) && run.slot === '' && reward >= 0 && reward <= 1, 'the run is invalid')
  check(steps.length <= 256 && steps.every(step => hasBytes(step.kind, 32) && hasBytes(step.name, 256)), 'the run has invalid steps')
  return { ...run, topic: runsTopic(taskType), keys: [indexKey('runs', taskType)] }
}

export function lessonId ({ taskType, section, text, replaces = [] }) {
  const parts = [taskType, section, text.replace(/[.! ]+$/, ''), ...replaces].map(part => Buffer.from(part))
  const length = part => Buffer.from(part.length.toString(16).padStart(8, '0'), 'hex')
  return hex(sha256(Buffer.concat(parts.flatMap(part => [length(part), part]))).subarray(0, 16))
}

/** An automatic rating, which has the scope 0. */
export const createRating = (me, receipt, value) => openRating(seal(me, 'hyperspace.rating', { receipt: receipt.bytes, value }, ratingSlot(receipt, 0)).bytes)

export const createRun = (me, run) => openRun(seal(me, 'hyperspace.trajectory', { ...run, recordedMs: Date.now() }).bytes)

export function createLesson (me, lesson) {
  const key = (indexKey('runs', lesson.taskType) ^ 1) >>> 0
  return { ...seal(me, 'hyperspace.lesson', lesson, lessonId(lesson)), topic: runsTopic(lesson.taskType), keys: [key] }
}
