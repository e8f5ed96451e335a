import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LongDecimal, parseJson, stringifyJson } from '../dist/esm/index.js'

test('a number that would be rounded keeps its digits', () => {
  const json = '[9007199254740993,0.12345678901234567890,1e400,1e-400,0.30000000000000004,9007199254740991]'
  const [large, long, , , ...plain] = parseJson(json)
  assert.deepEqual([large, String(long), plain], [9007199254740993n, '0.12345678901234567890', [0.1 + 0.2, Number.MAX_SAFE_INTEGER]])
  assert.equal(stringifyJson(parseJson(json)), json)
  assert.equal(new LongDecimal('0.50000000000000000001') * 2, 1)
})

test('a value that JSON would change is rejected', () => {
  for (const value of [NaN, Infinity, new Date(NaN), [new Date(NaN)], new Map([[1, 2]]), new Set([1])])
    assert.throws(() => stringifyJson({ value }), /JSON cannot hold/)
  assert.equal(stringifyJson([new Date(0), null]), '["1970-01-01T00:00:00.000Z",null]')
})
