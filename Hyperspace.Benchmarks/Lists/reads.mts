import { type Samples, circle, commonType, createText, rareType, skill } from './fill.mts'
import type { Params } from './peer.mts'

/** A method of the API's OpenRPC document. */
export interface Method {
  name: string
  params: { name: string; required: boolean }[]
  'x-repeatable'?: boolean
}

/** A method's parameters or a command's arguments for one peer, or the reason that it is not measured. */
export type Read<T> = { name: string; bind: (samples: Samples) => T } | { name: string; obstacle: string }

const query = createText('note 1', 40).slice(0, 40)

/** The repeatable methods that change something or subscribe. Every other repeatable method counts as a read. */
const writes = new Set(
  `bridge.announceA2AAgent bridge.prepareMCPLogin bridge.registerMCPServer bridge.storeMCPLogin circle.addRepository circle.configure circle.join
  circle.promote circle.revoke circle.setDefault files.write gossip.subscribe gossip.unsubscribe learning.feedback learning.follow ledger.limit lessons.add
  lessons.publish lessons.review matrix.register matrix.unregister memory.forget memory.restore memory.store micropayments.channel.close models.sell
  node.connect node.stop node.watch playbook.copy playbook.freeze playbook.resume playbook.retry recursive.abort recursive.cancel recursive.complete
  recursive.fail recursive.progress recursive.rate recursive.serve recursive.serveModel runs.erase skills.add skills.follow skills.install state.cancel
  state.end token.update tool.cancel tool.drain tool.price tool.register tool.respond tool.serve tool.unregister trust.set wallet.deployEscrow
  wallet.reloadChains`.split(/\s+/),
)

/** The reads that need an item which the peers do not have. */
const obstacles: Record<string, string> = {
  'bridge.agentCard': 'needs an A2A agent',
  'node.processes': 'needs a cluster',
  'tool.recover': 'needs an undelivered result',
  'wallet balance': 'needs a chain',
  'cluster status': 'needs a cluster',
  'cluster export': 'needs a cluster',
  logs: 'needs a detached peer',
}

/** The commands whose descriptions start like those of listings, but which read no history. */
const otherCommands = new Set(['circle invite', 'help', 'version', 'tools'])

const listingVerbs = /^(List|Show|Print|Find|Search|Count|Verify|Export|Diagnose|Suggest) /

/** Further parameters: those of the dashboard's polls, and the filters that match few items. */
const variants: Record<string, (samples: Samples) => Params[]> = {
  'ledger.income': () => [{ by: 'day' }, { by: 'buyer', limit: 8 }, { limit: 1 }, { spending: true, limit: 1 }, { spending: true, by: 'session' }],
  'ledger.statement': () => [{ latest: true, limit: 50 }],
  'lessons.list': () => [{ limit: 20 }, { status: 'active', limit: 100 }, { taskType: rareType }, { status: 'held' }, { query }],
  'memory.list': () => [{ mine: true }],
  'playbook.status': () => [{ days: 30 }, { taskType: commonType }, { taskType: rareType }, { playbooks: false, taskTypes: { trustedOnly: true, limit: 100 } }],
  'recursive.list': ({ session }) => [
    { limit: 1000 },
    { status: 'failed', withErrors: false, limit: 20 },
    { status: 'input-required' },
    { sessionId: session },
  ],
  'review.next': () => [{ taskType: rareType }, { taskType: commonType }],
  'runs.export': () => [{ taskType: rareType }, { reviewed: true }],
  'runs.list': ({ lesson, commonLesson, run }) => [
    { lesson },
    { lesson: commonLesson },
    { id: run },
    { taskType: rareType },
    { verdict: 'failed' },
    { verdict: 'disputed' },
  ],
  'shared.list': () => [{ kind: 'vote' }, { query: 'absent' }],
  'state.get': () => [{ from: -1, taskText: false, withOutlay: true }],
  'state.list': () => [{ limit: 10 }, { limit: 100 }],
  'tool.calls': () => [{ tool: 'tool-1' }],
  'tool.discover': () => [{ query, timeoutMs: 1 }],
}

/** Returns the value of a required parameter or argument, or undefined if the benchmark has none. */
function findValue(read: string, parameter: string, samples: Samples): unknown {
  const { session, task, member, channel, account, lesson, note, run } = samples
  const subject = read.split(/[. ]/)[0]
  const ids: Params = { lessons: lesson, memory: note, notes: note, runs: run }
  const names: Params = { circle, skills: skill }
  const values: Params = { id: ids[subject], name: names[subject], tasktype: commonType, operation: 'search', estimatedcost: 0 }
  const shared: Params = { query, session, task, peer: member, channel, account }
  const key = parameter.toLowerCase().replace('-', '')
  return values[key] ?? shared[key.replace(/id$/, '')]
}

function bindRequired(name: string, required: string[], samples: Samples): { values: unknown[]; obstacle?: string } {
  const values = required.map(parameter => findValue(name, parameter, samples))
  const missing = required.filter((_, index) => values[index] === undefined)
  return { values, obstacle: obstacles[name] ?? (missing.length > 0 ? `needs a value for ${missing.join(', ')}` : undefined) }
}

/** Returns the calls of every read method in the API's contract. */
export function listCalls(methods: Method[], example: Samples): Read<[string, Params]>[] {
  const describe = (params: Params): string =>
    Object.values(example).reduce((text, id, index) => text.replace(id, Object.keys(example)[index]), JSON.stringify(params).replaceAll('"', ''))
  return methods
    .filter(method => method['x-repeatable'] && !writes.has(method.name))
    .flatMap(({ name, params }): Read<[string, Params]>[] => {
      const required = params.filter(parameter => parameter.required).map(parameter => parameter.name)
      const { obstacle } = bindRequired(name, required, example)
      if (obstacle) return [{ name, obstacle }]
      const getVariants = (samples: Samples): Params[] => [{}, ...(variants[name]?.(samples) ?? [])]
      const getRequired = (samples: Samples): Params => Object.fromEntries(required.map(parameter => [parameter, findValue(name, parameter, samples)]))
      return getVariants(example).map((variant, index) => ({
        name: index === 0 ? name : `${name} ${describe(variant)}`,
        bind: samples => [name, { ...getRequired(samples), ...getVariants(samples)[index] }],
      }))
    })
}

/** Returns the arguments of every listing command in the command line's reference. */
export function listCommands(reference: string, example: Samples): Read<string[]>[] {
  return [...reference.matchAll(/^\| `([a-z][a-z -]*[a-z])((?: [A-Z][A-Z.-]*)*)(?: \[.*)?` \| (.*)$/gm)]
    .filter(([, name, , description]) => listingVerbs.test(description) && !otherCommands.has(name))
    .map(([, name, words]): Read<string[]> => {
      const required = words.split(' ').filter(Boolean)
      const { obstacle } = bindRequired(name, required, example)
      return obstacle ? { name, obstacle } : { name, bind: samples => [...name.split(' '), ...bindRequired(name, required, samples).values.map(String)] }
    })
}
