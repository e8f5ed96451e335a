import assert from 'node:assert/strict';
import { reservation } from '../lib/scenarios.mjs';
import { happensWithin, until } from '../lib/system.mjs';

export const summary = 'An idle peer closes all but four connections to IPFS nodes, and keeps its reservations.';
export const programs = ['ipfs'];

export default async function (lab) {
  const nodes = await lab.ipfs({ count: 7 });
  lab.bootstrap = [nodes[0].address];
  await lab.repeat(async () => {
    const alice = await lab.peer(await lab.home('alice'), { env: { HYPERSPACE_NETWORK: 'circles' } });
    const connected = async () => (await Promise.all(nodes.map((node) => alice.host.isConnectedTo(node.host.address)))).filter(Boolean).length;
    await reservation(alice);
    await until('alice to learn more servers from the bootstrap node', async () => (await connected()) > 4);

    assert.ok(await happensWithin(90, async () => (await connected()) === 4), 'Four connections must remain.');
    assert.ok((await alice.circuitAddresses()).length >= 2, 'The reservations must remain.');
  });
}
