// A scripted model that one peer sells and another buys.
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { until } from './system.mjs';

export class ModelTrade {
  /** The size of each request that reached the model, in bytes. */
  requestBytes = [];
  /** A generator that receives a chat request and yields the deltas of its response. */
  script;

  /** Sells the model "scripted", and waits until the buyer finds it. */
  static async open(seller, buyer) {
    const trade = Object.assign(new ModelTrade(), { buyer });
    const http = createServer((request, response) => trade.#serve(request, response));
    const listener = await seller.host.listen();
    listener.on('connection', (socket) => http.emit('connection', socket));
    await seller.rpc('models.sell', { backend: `http://127.0.0.1:${listener.address().port}`, priceIn: 0.01, priceOut: 0.4, audience: 'public' });
    await until(`${buyer.name} to find the model`, async () => (await buyer.rpc('models.list')).available.length > 0);
    return trade;
  }

  /** Makes one streamed request, without retries, and returns the answer. */
  async chat(content) {
    const events = await this.buyer.post('/v1/chat/completions', { model: 'scripted', stream: true, messages: [{ role: 'user', content }] });
    assert.ok(events.endsWith('data: [DONE]'), `The answer is incomplete: ${events.slice(-500)}`);
    return [...events.matchAll(/^data: (\{.*)$/gm)].map(([, event]) => JSON.parse(event).choices[0]?.delta.content ?? '').join('');
  }

  async #serve(request, response) {
    if (request.url === '/v1/models') return response.end(JSON.stringify({ data: [{ id: 'scripted', max_model_len: 1_000_000 }] }));
    if (request.url !== '/v1/chat/completions') return response.writeHead(404).end();

    const body = await text(request);
    this.requestBytes.push(body.length);
    response.setHeader('Content-Type', 'text/event-stream');
    const send = (choice, usage) => response.write(`data: ${JSON.stringify({ choices: [{ index: 0, ...choice }], usage })}\n\n`);
    let [tokens, reason] = [0, 'stop'];
    for await (const delta of this.script(JSON.parse(body))) {
      [tokens, reason] = [tokens + 1, delta.tool_calls ? 'tool_calls' : reason];
      send({ delta });
    }
    send({ delta: {}, finish_reason: reason }, { prompt_tokens: body.length >> 2, completion_tokens: tokens });
    response.end('data: [DONE]\n\n');
  }
}
