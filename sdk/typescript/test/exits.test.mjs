// Tests which exits after a handled Ctrl-C cancel the awaited work.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { test } from 'node:test'

const interrupts = new URL('../dist/esm/interrupts.js', import.meta.url)
const later = action => `process.on('SIGINT', () => setTimeout(() => { ${action} }, 700))`
const terminate = later("process.kill(process.pid, 'SIGTERM')")

for (const [name, script, exit, isCanceled] of [
  ['a slow shutdown', later('process.exit(7)'), 7, true],
  ['a handler that throws', "process.on('SIGINT', () => { throw new Error('stop') })", 1, true],
  ['a later crash', later("throw new Error('crash')"), 1, false],
  ['a later SIGTERM', terminate, 'SIGTERM', false],
  ['the exit of a later SIGTERM handler', `${terminate}.on('SIGTERM', () => process.exit(9))`, 9, false],
]) {
  test(`${name} after Ctrl-C ${isCanceled ? 'cancels the work' : 'cancels nothing'}`, { skip: process.platform === 'win32' }, async () => {
    const program = `
      import { writeSync } from 'node:fs'
      import { watchInterrupts } from '${interrupts}'
      ${script}
      watchInterrupts(() => () => writeSync(1, 'canceled'))
      setTimeout(() => {}, 30_000)
      process.kill(process.pid, 'SIGINT')`
    const child = spawn(process.execPath, ['--input-type=module', '--eval', program], { stdio: ['ignore', 'pipe', 'ignore'] })
    const [lines, [code, signal]] = await Promise.all([Array.fromAsync(createInterface(child.stdout)), once(child, 'exit')])
    assert.deepEqual([code ?? signal, lines], [exit, isCanceled ? ['canceled'] : []])
  })
}
