import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Hyperspace } from '@hyperspace/sdk'

const loopback = ['--api-port', '0', '--listen', '/ip4/127.0.0.1/tcp/0', '--local-tools', 'none']
const agreementTimeoutMs = 120_000

/** Temporary peers on loopback, in one circle. */
export class Circle {
  clients = []
  /** A peer outside the circle, if one was started. */
  stranger
  #folder = mkdtempSync(join(tmpdir(), 'feedback-trial-'))

  /** @param settings Further arguments of each peer. */
  async start(command, size, settings = []) {
    const autostart = [...loopback, ...settings]
    this.clients = Array.from({ length: size }, (_, index) => new Hyperspace({ data: join(this.#folder, `${index}`), command, autostart }))
    const [founder, ...others] = this.clients
    await founder.circle.create({ name: 'team' })
    for (const client of others) {
      const { ticket } = await founder.circle.invite({ name: 'team' })
      await client.circle.join({ ticket })
    }
  }

  /** Starts a peer outside the circle, and connects it to the first member. */
  async startStranger(command) {
    this.stranger = new Hyperspace({ data: join(this.#folder, 'stranger'), command, autostart: loopback })
    const { listen } = await this.clients[0].node.info()
    await this.stranger.node.connect({ multiaddr: listen[0] })
  }

  /** Waits until all peers have the same active lessons. Returns false after a timeout. */
  async waitForAgreement(taskType) {
    for (const end = Date.now() + agreementTimeoutMs; Date.now() < end; await delay(2000)) {
      const playbooks = await Promise.all(this.clients.map(client => listLessons(client, { taskType, status: 'active' })))
      if (new Set(playbooks.map(lessons => lessons.map(({ id }) => id).sort().join())).size === 1) return true
    }
    return false
  }

  async stop() {
    await Promise.all([...this.clients, this.stranger].map(client => client?.close()))
    rmSync(this.#folder, { recursive: true, force: true })
  }
}

/** Returns all pages of a peer's lessons. */
export async function listLessons(client, filter, offset = 0) {
  const { lessons, total } = await client.lessons.list({ ...filter, offset })
  const end = offset + lessons.length
  return end < total ? [...lessons, ...(await listLessons(client, filter, end))] : lessons
}
