import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { join } from 'node:path'
import { freePort } from '../Jobs/testbed.mjs'

const readAll = async stream => Buffer.concat(await stream.toArray())

/** A peer with a remote listener, and its scripted provider. */
export class Gateway {
  /** Answers the provider's requests. It receives the body, the response and the request. */
  respond

  static async start(testbed) {
    const gateway = new Gateway()
    const provider = createServer({ keepAliveTimeout: 600_000 }, async (incoming, response) => {
      if (incoming.method === 'POST') return gateway.respond(await readAll(incoming), response, incoming)
      response.writeHead(incoming.url === '/openai/v1/models' ? 200 : 404).end('{"data":[{"id":"m"}]}')
    })
    await once(provider.listen({ port: 0, host: '127.0.0.1', backlog: 4096 }), 'listening')
    testbed.defer(() => provider.close().closeAllConnections())
    gateway.backend = `http://127.0.0.1:${provider.address().port}/openai/v1`
    gateway.port = await freePort()
    const settings = { HYPERSPACE_REMOTE_LISTEN: `127.0.0.1:${gateway.port}`, HYPERSPACE_BEHIND_PROXY: 'true', HYPERSPACE_DAILY_LIMIT: '1000000' }
    gateway.peer = await testbed.startPeer('peer', settings)
    gateway.api = gateway.peer.api
    return gateway
  }

  sell(model, options) {
    return this.api.models.sell({
      backend: this.backend,
      backendKey: 'scripted-provider-key',
      models: [model],
      priceIn: 4,
      priceOut: 16,
      priceCached: 1,
      ...options,
    })
  }

  async createToken(taskType, options) {
    return (await this.api.token.create({ name: taskType, scope: 'remote', taskTypes: [taskType], limit: 100_000, ...options })).secret
  }

  /** Adds conventions as the temporary peer's operator, as `practice` does. */
  async teach(taskType, lessons) {
    const read = name => readFileSync(join(this.peer.data, name), 'utf8').trim()
    const headers = { authorization: `Bearer ${read('api-token')}`, 'content-type': 'application/json', 'hyperspace-user': 'person' }
    for (const text of lessons) {
      const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'lessons.add', params: { text, taskType, convention: true } })
      const { error } = await (await fetch(new URL('/rpc', read('api-url')), { method: 'POST', headers, body })).json()
      if (error) throw new Error(error.message)
    }
  }

  /** Sends a request that receives all of its lessons, and returns the whole response. */
  async post(token, body, path = 'chat/completions') {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json', 'user-agent': 'bench', 'hyperspace-lessons': 'true' }
    const [response] = await once(request(`http://127.0.0.1:${this.port}/v1/${path}`, { method: 'POST', headers }).end(body), 'response')
    return { status: response.statusCode, headers: response.headers, body: await readAll(response) }
  }
}
