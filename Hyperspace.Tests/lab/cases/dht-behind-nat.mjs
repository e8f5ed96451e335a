import assert from 'node:assert/strict';
import { until } from '../lib/system.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'Three peers, all behind routers, stay DHT clients and find a tool without a public Hyperspace peer.';
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const [alice, bob] = await lab.peers([await lab.home('alice'), await lab.home('bob')]);
    await Trade.offer(alice, bob);

    // Carol starts after the offer was published.
    const carol = await lab.peer(await lab.home('carol'));
    for (const peer of [alice, bob, carol]) {
      await until(`${peer.name} to connect to both peers`, async () => (await peer.rpc('node.info')).connectedPeers === 2);
      assert.equal((await peer.rpc('node.info')).dhtPeers, 0, 'A peer behind a router must not serve the DHT.');
    }
    await until('carol to discover the tool', async () => {
      const tools = await carol.rpc('tool.discover', { query: 'generate noise', timeoutMs: 3000 });
      return tools.length > 0;
    });
  });
}
