// Power failures on a real file system, and the CPU time of the syncs that survive them. Cutting the power needs root, a loop device and Python.
import { execFile } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Testbed, cpuMs, kill, now, until } from './testbed.mjs'

const price = 0.00001
const run = promisify(execFile)
// EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH: nothing more reaches the device.
const shutDown = "import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack('I', 2))"

/** Mounts a new ext4 file system on a folder of the testbed. */
export async function mountDisk(bed, name) {
  const [image, folder] = [join(bed.folder, `${name}.img`), join(bed.folder, name)]
  const mount = () => run('mount', ['-o', 'loop', image, folder])
  const unmount = () => until(`${name} to unmount`, () => run('umount', [folder]))
  mkdirSync(folder)
  await run('mkfs.ext4', ['-q', image, '1G'])
  await mount()
  bed.defer(unmount)
  await run('rmdir', [join(folder, 'lost+found')])
  return { flush: () => run('sync', ['-f', folder]), cut: () => run('python3', ['-c', shutDown, folder]), remount: () => unmount().then(mount) }
}

export function powerScenarios({ connect, createCircle, runTask, setUp }) {
  const callOf = (seller, sessionId, idempotencyKey) => ({ toolId: `${seller.id}/convert`, params: { ms: 0 }, maxPrice: price, sessionId, idempotencyKey })

  const powerFailure = usesPostgres => async bed => {
    const disks = await Promise.all(['caller', ...(usesPostgres ? ['postgres'] : [])].map(name => mountDisk(bed, name)))
    // The peer must not depend on the server's default.
    const database = usesPostgres ? await bed.startPostgres('-c', 'synchronous_commit=off', '-c', 'wal_writer_delay=10s') : undefined
    const [caller, seller] = await Promise.all([bed.startPeer('caller', database && { HYPERSPACE_DATABASE: database.url }), bed.startPeer('seller')])
    const { api } = caller
    await createCircle(caller, seller)
    await bed.startService(seller, { kind: 'tool', price })
    await bed.startService(seller, { price })
    await api.token.create({ name: 'contractor' })
    const [keyed, small] = await Promise.all([100, 1].map(async prices => (await api.state.begin({ budget: Number((prices * price).toFixed(6)) })).id))
    const earned = async () => Number((await seller.api.ledger.credit({ peer: caller.id }))[0].position)
    const codeOf = request => request.then(() => 'OK', error => error.code)
    const callThrice = () => Promise.all(['a', 'b', 'c'].map(key => api.tool.invoke(callOf(seller, keyed, key))))

    // Each case has an action before the failure, and a check after it that receives the action's result.
    const cases = {
      'keys paid twice': [() => callThrice().then(earned), async before => (await callThrice().then(earned)) === before],
      'budget spent twice': [() => api.tool.invoke(callOf(seller, small)), async () => (await codeOf(api.tool.invoke(callOf(seller, small)))) === 'BUDGET_EXCEEDED'],
      'task lost': [
        () => runTask(bed, caller, { task: 'Convert it.', taskType: 'convert', budget: price }),
        async ({ taskId }) => (await api.recursive.get({ taskId }).catch(error => error)).status === 'completed',
      ],
      'token back': [() => api.token.revoke({ name: 'contractor' }), async () => (await api.token.list()).length === 0],
      'member back': [
        () => kill(seller.child, 'SIGTERM').then(() => api.circle.remove({ name: 'team', peerId: seller.id })),
        async () => (await api.circle.members({ name: 'team' })).length === 1,
      ],
    }
    const [lost, start] = [[], now()]
    for (const [loss, [act, check]] of Object.entries(cases)) {
      await database?.checkpoint()
      await Promise.all(disks.map(disk => disk.flush()))
      const result = await act()
      await Promise.all(disks.map(disk => disk.cut()))
      await Promise.all([kill(caller.child), database?.kill()])
      await Promise.all(disks.map(disk => disk.remount()))
      await database?.start()
      await bed.startProcess(caller)
      if (!seller.child.killed) await connect(caller, seller)
      if (!(await check(result))) lost.push(loss)
    }
    await bed.startProcess(seller)
    const count = Object.keys(cases).length
    return { count, done: count - lost.length, failures: {}, seconds: now() - start, note: lost.join(', '), target: { value: lost.length, max: 0, unit: ' lost' } }
  }

  // The builds take turns, so that a change in the machine's load affects both. The first rounds warm up the compilers.
  const cost = (kind, atOnce) => async bed => {
    if (!bed.options.baseline) throw new Error('Pass --baseline.')
    const [warmUps, rounds, perLane] = [10, 10, atOnce === 1 ? 200 : 16]
    const older = new Testbed({ ...bed.options, program: bed.options.baseline })
    bed.defer(() => older.stop())
    const pairs = await Promise.all([bed, older].map(async build => ({ ...(await setUp(build, 1, { kind, price, atOnce })), cpu: 0, seconds: 0 })))
    for (let round = -warmUps; round < rounds; round++) {
      for (const pair of pairs) {
        const { caller, sellers: [seller] } = pair
        const { id: sessionId } = await caller.api.state.begin({ budget: 1 })
        const call = async () => (await caller.api.tool.invoke(callOf(seller, sessionId))).cost
        const task = async () => (await runTask({}, caller, { task: 'Convert it.', taskType: 'convert', sessionId })).spent
        const lane = async () => {
          for (let item = 0; item < perLane; item++) if ((await (kind === 'tool' ? call : task)()) !== price) throw new Error('The work was not paid.')
        }
        if (round === 0) Object.assign(pair, { cpu: cpuMs(caller) + cpuMs(seller), seconds: 0 })
        const start = now()
        await Promise.all(Array.from({ length: atOnce }, lane))
        pair.seconds += now() - start
      }
    }
    const count = rounds * perLane * atOnce
    const [after, before] = pairs.map(({ caller, sellers, cpu }) => (cpuMs(caller) + cpuMs(sellers[0]) - cpu) / count)
    const note = `${after.toFixed(2)} ms of CPU time against ${before.toFixed(2)} ms; ${(pairs[0].seconds / pairs[1].seconds).toFixed(2)}× the wall time`
    return { count, done: count, failures: {}, seconds: pairs[0].seconds, note, target: { value: after / before, max: 1.1, unit: '×' } }
  }

  return {
    'power-failure': powerFailure(false),
    'power-failure-postgres': powerFailure(true),
    'sync-call-1': cost('tool', 1),
    'sync-call-32': cost('tool', 32),
    'sync-task-1': cost('worker', 1),
    'sync-task-32': cost('worker', 32),
  }
}
