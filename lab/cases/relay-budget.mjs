import { formCircle, publicPeer } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'Without IPFS nodes, a public peer relays for strangers until their share is spent. A call then continues over limited circuits.';
export const programs = [];

export default async function (lab) {
  await lab.repeat(async () => {
    // Each address may spend one eighth of the budget: 2 MB.
    const volunteer = await publicPeer(lab, 'volunteer', { args: ['--relay-budget', '16'] });
    const homes = [await lab.home('alice', { symmetric: true }), await lab.home('bob', { symmetric: true })];
    const [alice, bob] = await lab.peers(homes, { args: ['--bootstrap', volunteer.address] });
    const trade = await Trade.open(alice, bob);
    await trade.call({ bytes: 1_000_000 });
    await lab.report.measure('3 MB result across the end of the share', () => trade.call({ bytes: 3_000_000 }));

    await formCircle(volunteer, alice);
    await lab.report.measure('4 MB result from a member', () => trade.call({ bytes: 4_000_000 }));
    await trade.assertPaidOnce();
  });
}
