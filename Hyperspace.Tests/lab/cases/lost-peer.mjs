import assert from 'node:assert/strict';
import { publicPeer } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'At 300 ms, a call to a peer that has lost power fails within 14 round trips.';
export const programs = ['python3'];

const roundTrip = 0.3;

export default async function (lab) {
  await lab.repeat(async () => {
    const [alice, home] = [await publicPeer(lab, 'alice'), await lab.home('bob')];
    await home.router.degradeLink({ roundTrip, loss: 0 });
    const trade = await Trade.open(alice, await lab.peer(home, { args: ['--bootstrap', alice.address] }));
    for (let call = 0; call < 5; call++) await trade.call();
    await alice.die();
    for (let call = 0; call < 5; call++) await lab.report.measure('call to a lost peer', () => assert.rejects(trade.call()), 14 * roundTrip);
  });
}
