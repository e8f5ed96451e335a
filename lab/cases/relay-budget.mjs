import assert from 'node:assert/strict';
import { formCircle, publicPeer } from '../lib/scenarios.mjs';
import { until } from '../lib/system.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'Without IPFS nodes, a public peer relays for strangers until their share is spent. Small calls still work, and members have no limit.';
export const programs = [];

export default async function (lab) {
  await lab.repeat(async () => {
    // Each address may spend one eighth of the budget: 2 MB.
    const volunteer = await publicPeer(lab, 'volunteer', { args: ['--relay-budget', '16'] });
    const homes = [await lab.home('alice', { symmetric: true }), await lab.home('bob', { symmetric: true })];
    const [alice, bob] = await lab.peers(homes, { args: ['--bootstrap', volunteer.address] });
    const trade = await Trade.open(alice, bob);
    await trade.call({ bytes: 1_000_000 });
    await assert.rejects(trade.call({ bytes: 4_000_000, timeoutMs: 20_000 }), 'The result exceeds the shares of both homes.');
    await trade.callUntilDelivered();

    await formCircle(volunteer, alice);
    await until('a large result from a member', () => trade.call({ bytes: 4_000_000, timeoutMs: 20_000 }).then(() => true));
  });
}
