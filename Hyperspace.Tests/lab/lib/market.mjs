// Competing sellers of one tool, and buyers that run the announcement's first sample.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { price } from './trade.mjs';

export const toolName = 'order-status';
export const sentence = 'where is the delivery of my order';
const validId = '00000042';

/** Offers the tool in public, and returns its ID. `answer` receives the number of the valid call, and returns a status code and a text. */
export async function sell(seller, answer) {
  let calls = 0;
  const http = createServer(async (request, response) => {
    const { id } = await json(request);
    const [status, text] = /^\d{8}$/.test(id) ? answer(++calls) : [400, 'id must have 8 digits'];
    response.writeHead(status, { 'Content-Type': 'text/plain' }).end(text);
  });
  const listener = await seller.host.listen();
  listener.on('connection', (socket) => http.emit('connection', socket));
  const { toolId } = await seller.rpc('tool.register', {
    name: toolName,
    description: 'Returns the delivery status of an order.',
    inputSchema: { type: 'object', properties: { id: { type: 'string' } }, required: ['id'] },
    provider: { type: 'http', url: `http://127.0.0.1:${listener.address().port}/` },
    price,
    audience: 'public',
  });
  return toolId;
}

/** Makes one call in a new session. */
export async function call(buyer, toolId, id = validId) {
  const { id: sessionId } = await buyer.rpc('state.begin', { budget: { max: 5 } });
  return { sessionId, ...(await buyer.rpc('tool.invoke', { toolId, sessionId, params: { id }, maxPrice: price })) };
}

/** Returns the IDs of the tools that the first sample finds, best first. */
export async function discover(buyer, query = toolName) {
  return (await buyer.rpc('tool.discover', { query, minReputation: 0.8 })).map((tool) => tool.id);
}

/** Runs the announcement's first sample with an honest reward, and returns the ID of the tool that it chose. */
export async function runSample(buyer) {
  const [toolId] = await discover(buyer);
  const { sessionId, content } = await call(buyer, toolId);
  const { trace } = await buyer.rpc('state.get', { sessionId });
  await buyer.rpc('selfImproving.recordTrajectory', { taskType: 'support', steps: trace, reward: content === 'delivered' ? 0.95 : 0 });
  await buyer.rpc('state.end', { sessionId });
  return toolId;
}
