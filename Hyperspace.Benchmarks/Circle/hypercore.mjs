// The reference: each member appends to its own core and replicates all others, over one Noise connection to each member. All run in this process.
import Corestore from 'corestore'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { times } from './circle.mjs'
import { host, startMeter, untilPasses, untilQuiet } from './meter.mjs'

/** Returns the bytes for a restart and for a return. Each record becomes a block of the same size in its author's core. */
export async function measureHypercore(bed, history, missed = []) {
  const members = times(bed.options.members, index => ({ folder: join(bed.folder, `store${index}`), length: 0 }))
  const online = () => members.filter(({ store }) => store)

  function replicate(member, socket, isInitiator) {
    const stream = member.store.replicate(isInitiator)
    socket.pipe(stream).pipe(socket)
    for (const end of [socket, stream]) end.on('error', () => {}).on('close', () => [socket, stream].forEach(each => each.destroy()))
  }

  async function open(member) {
    member.store = new Corestore(member.folder)
    member.own = member.store.get({ name: 'records' })
    await member.own.ready()
    member.key = member.own.key
  }

  async function connectToOthers(member) {
    member.cores = members.map(({ key }) => member.store.get({ key }))
    for (const core of member.cores) core.download({ start: 0, end: -1 })
    await Promise.all(member.cores.map(core => core.ready()))
    for (const { server } of members.filter(({ server }) => server)) replicate(member, connect({ host, port: server.address().port, noDelay: true }), true)
    member.server = createServer({ noDelay: true }, socket => replicate(member, socket, false))
    await once(member.server.listen(0, host), 'listening')
  }

  async function close(member) {
    const { store, server } = member
    member.store = member.server = undefined
    server?.close()
    await store?.close()
  }

  async function append(records) {
    for (const [index, member] of members.entries()) {
      const blocks = records.filter(({ author }) => author === index).map(({ size }) => randomBytes(size))
      if (blocks.length > 0) member.length = (await member.own.append(blocks)).length
    }
  }

  async function settle() {
    const isComplete = (core, index) => core.contiguousLength === members[index].length && core.peers.length === online().length - 1
    await untilPasses(() => {
      if (!online().every(({ cores }) => cores.every(isComplete))) throw new Error('The Hypercore members have not converged.')
    })
    await untilQuiet()
  }

  async function measureReturn(records) {
    const member = members.at(-1)
    await close(member)
    await append(records)
    await settle()
    const read = startMeter()
    await open(member)
    await connectToOthers(member)
    await settle()
    return { bytes: read().bytes }
  }

  bed.defer(() => Promise.all(members.map(close)))
  for (const member of members) await open(member)
  await append(history)
  for (const member of members) await connectToOthers(member)
  await settle()
  return { restart: await measureReturn([]), return: await measureReturn(missed) }
}
