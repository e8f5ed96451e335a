import { createHash } from 'node:crypto'

/** Returns a source of random choices that depends only on the seed. */
export function createRandom(seed) {
  let count = 0
  const next = () => createHash('sha256').update(`${seed}/${count++}`).digest().readUInt32BE() / 2 ** 32
  const between = (min, max) => min + Math.floor(next() * (max - min + 1))
  return { between, chance: probability => next() < probability, pick: values => values[between(0, values.length - 1)] }
}
