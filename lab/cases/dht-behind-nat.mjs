import assert from 'node:assert/strict';
import { until } from '../lib/system.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'Three peers, all behind routers, form the Hyperspace DHT without a public Hyperspace peer.';
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const [alice, bob] = await lab.peers([await lab.home('alice'), await lab.home('bob')]);
    await Trade.offer(alice, bob);

    // Carol starts after the offer was gossiped.
    const carol = await lab.peer(await lab.home('carol'));
    for (const peer of [alice, bob, carol]) {
      await until(`${peer.name} to have both peers in its routing table`, async () => (await peer.rpc('node.info')).dhtPeers === 2);
    }
    const [tool] = await until('carol to discover the tool', async () => {
      const tools = await carol.rpc('tool.discover', { query: 'generate noise', timeoutMs: 3000 });
      return tools.length > 0 && tools;
    });
    assert.equal(tool.tier, 'dht');
  });
}
