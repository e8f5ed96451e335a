// Runs one round of the trial that README.md describes. Usage: node trial.mjs start|score|stop FOLDER
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

const MINIMUM_CALLS = 10
const PEERS = ['first', 'second', 'control']
const [command, path] = process.argv.slice(2)
const folder = resolve(path ?? '')
const server = fileURLToPath(new URL('server.mjs', import.meta.url))

function hyperspace(peer, name, ...args) {
  const words = [...name.split(' '), '--data', join(folder, peer), ...args]
  return execFileSync(process.env.HYPERSPACE_PROGRAM ?? 'hyperspace', words, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] }).trim()
}

function start() {
  mkdirSync(folder, { recursive: true })
  for (const peer of PEERS) {
    hyperspace(peer, 'start', '--detach', '--name', peer, '--listen', '/ip4/127.0.0.1/tcp/0', '--api-port', '0', '--local-tools', 'none')
  }
  hyperspace('first', 'circle create', 'team')
  hyperspace('second', 'circle join', hyperspace('first', 'circle invite', 'team'))
  for (const [peer, audience] of [['first', 'team'], ['control', 'private']]) {
    hyperspace(peer, 'tools import', '--tool', '*', '--audience', audience, '--no-sandbox', '--', process.execPath, server, join(folder, `${audience}.log`))
  }
  for (const peer of PEERS) console.log(`${peer}: hyperspace mcp --data ${join(folder, peer)}`)
}

// Reports and clears the calls since the last score.
function score() {
  for (const [name, log] of [['team', join(folder, 'team.log')], ['control', join(folder, 'private.log')]].filter(([, log]) => existsSync(log))) {
    const calls = readFileSync(log, 'utf8').trim().split('\n').map(line => JSON.parse(line))
    for (const { tool, args, ok, quirk } of calls) console.log(`  ${ok ? 'ok    ' : 'failed'} ${tool} ${JSON.stringify(args)} ${quirk ?? ''}`)
    const quirks = [...new Set(calls.flatMap(call => call.quirk ?? []))]
    console.log(`${name}: ${calls.length} calls (minimum ${MINIMUM_CALLS}), quirks hit: ${quirks.join(', ') || 'none'}`)
    rmSync(log)
  }
}

const commands = { start, score, stop: () => PEERS.forEach(peer => hyperspace(peer, 'stop')) }
if (path && Object.hasOwn(commands, command)) {
  commands[command]()
} else {
  console.error('Usage: node trial.mjs start|score|stop FOLDER')
  process.exitCode = 2
}
