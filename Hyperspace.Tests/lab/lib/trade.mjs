// A paid tool on one peer, its buyer on another, and the check that both ledgers agree.
import assert from 'node:assert/strict';
import { createHash, randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { until } from './system.mjs';

export const price = 0.001;

/** Returns text that depends on the call and compresses poorly, so that its size on the wire is real. */
const resultFor = (key, bytes) => createHash('shake256', { outputLength: bytes }).update(key).digest('base64url').slice(0, bytes);

/** The HTTP server behind the tool. It counts how often each call is executed. */
export class ToolServer {
  executions = new Map();
  /** If set, the server awaits this function before it responds. */
  beforeResponse;

  static async start(host) {
    const tool = new ToolServer();
    const http = createServer(async (request, response) => {
      const { key, bytes } = await json(request);
      tool.executions.set(key, (tool.executions.get(key) ?? 0) + 1);
      await tool.beforeResponse?.();
      response.setHeader('Content-Type', 'text/plain').end(resultFor(key, bytes));
    });
    const listener = await host.listen();
    listener.on('connection', (socket) => http.emit('connection', socket));
    tool.url = `http://127.0.0.1:${listener.address().port}/`;
    return tool;
  }
}

export class Trade {
  #delivered = new Set();
  #session;

  constructor(seller, buyer, server, toolId) {
    Object.assign(this, { seller, buyer, server, toolId });
  }

  /** Registers a paid tool at the seller. `audience` is "public" or a circle's name. */
  static async offer(seller, buyer, audience = 'public') {
    const server = await ToolServer.start(seller.host);
    const { toolId } = await seller.rpc('tool.register', {
      name: 'noise',
      description: 'Generates noise of a given size.',
      inputSchema: { type: 'object' },
      provider: { type: 'http', url: server.url },
      price,
      audience,
    });
    return new Trade(seller, buyer, server, toolId);
  }

  /** Offers the tool, waits until the buyer discovers it, and pays for one call. */
  static async open(seller, buyer, audience) {
    const trade = await Trade.offer(seller, buyer, audience);
    await trade.discover();
    await trade.call();
    return trade;
  }

  async isDiscoverable() {
    return (await this.buyer.rpc('tool.discover', { query: 'generate noise', timeoutMs: 1000 })).some((tool) => tool.id === this.toolId);
  }

  discover() {
    return until(`${this.buyer.name} to discover the tool of ${this.seller.name}`, () => this.isDiscoverable());
  }

  /** Makes one paid call, without retries, and verifies the result. */
  async call({ bytes = 16, key = randomUUID(), timeoutMs } = {}) {
    this.#session ??= (await this.buyer.rpc('state.begin', { budget: { max: 1 } })).id;
    const request = { toolId: this.toolId, sessionId: this.#session, params: { key, bytes }, maxPrice: price, idempotencyKey: key, timeoutMs };
    const result = await this.buyer.rpc('tool.invoke', request);
    assert.ok(result.ok, `The tool failed: ${result.error}`);
    assert.ok(result.content === resultFor(key, bytes), `The result differs from the tool's output: received ${result.content.length} of ${bytes} bytes.`);
    this.#delivered.add(key);
  }

  /** Makes one paid call without an idempotency key, so that a lost result is refunded. Returns the error, or undefined if the result arrived. */
  async tryCall(bytes) {
    const key = randomUUID();
    const request = { toolId: this.toolId, sessionId: this.#session, params: { key, bytes }, maxPrice: price };
    const result = await this.buyer.rpc('tool.invoke', request).catch((error) => ({ error: error.message }));
    if (result.content !== resultFor(key, bytes)) return result.error ?? 'The result is wrong.';
    this.#delivered.add(key);
  }

  /** Repeats one call with the same idempotency key until it succeeds, as an agent does after a lost response. */
  async callUntilDelivered({ key = randomUUID(), ...options } = {}) {
    await until(`a call from ${this.buyer.name} to ${this.seller.name}`, () => this.call({ ...options, key }).then(() => true));
  }

  /** Asserts that no call ran twice, and that both ledgers show one payment for each delivered result. */
  async assertPaidOnce() {
    for (const [key, count] of this.server.executions) assert.equal(count, 1, `Call ${key} was executed ${count} times.`);
    const expected = this.#delivered.size;
    const payments = async (peer, other) => {
      const credits = await peer.rpc('ledger.credit', { peer: other.id });
      return Math.round(credits.reduce((sum, credit) => sum + Number(credit.position), 0) / price);
    };
    await until('both ledgers to show one payment per call', async () => {
      const [earned, spent] = [await payments(this.seller, this.buyer), -(await payments(this.buyer, this.seller))];
      assert.ok(earned === expected && spent === expected, `${expected} calls were delivered, the buyer paid for ${spent} and the seller booked ${earned}.`);
      return true;
    });
    for (const peer of [this.seller, this.buyer]) assert.deepEqual((await peer.rpc('ledger.audit')).differences, [], `The audit of ${peer.name} failed.`);
    console.log(`  ${expected} calls, each executed once and paid once in both ledgers`);
  }
}
