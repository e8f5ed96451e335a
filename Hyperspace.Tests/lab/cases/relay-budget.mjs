import assert from 'node:assert/strict';
import { formCircle, publicPeer } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'Without IPFS nodes, a public peer relays for strangers until their share is spent. It then carries only calls of its members.';
export const programs = [];

export default async function (lab) {
  await lab.repeat(async () => {
    // Each address may spend one eighth of the budget: 500 kB.
    const volunteer = await publicPeer(lab, 'volunteer', { args: ['--relay-budget', '4'] });
    const homes = [await lab.home('alice', { symmetric: true }), await lab.home('bob', { symmetric: true })];
    const [alice, bob] = await lab.peers(homes, { args: ['--bootstrap', volunteer.address] });
    const trade = await Trade.open(alice, bob);
    const sent = await volunteer.host.countSent('oifname != "lo"');
    await trade.call({ bytes: 200_000 });
    for (let call = 0; call < 3; call++) {
      const error = await trade.tryCall(3_000_000);
      console.log(`  the volunteer has sent ${(await sent()).bytes} bytes: ${error}`);
      assert.match(error, /message of 3 MB exceeds.*each address 500 kB a day.*Forward a port/);
    }

    for (let call = 0; call < 5; call++) await trade.call();

    // Results that fit still end at the share.
    let error;
    for (let call = 0; call < 20 && !error; call++) error = await trade.tryCall(50_000);
    assert.match(error, /each address 500 kB a day/);

    // Both shares, the data in flight when they ended, and the volunteer's own traffic with the two peers.
    assert.ok((await sent()).bytes < 2_500_000);

    await formCircle(volunteer, alice);
    await lab.report.measure('4 MB result from a member', () => trade.callUntilDelivered({ bytes: 4_000_000 }));
    await trade.assertPaidOnce();
  });
}
