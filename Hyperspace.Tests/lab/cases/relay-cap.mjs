import assert from 'node:assert/strict';
import { assertRelayed, formCircle } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'Over kubo relays, a stranger gets 2.5 MB a day and members 10 MB. Calls beyond that cost nothing and name the remedy.';
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const [alice, bob] = await lab.peers([await lab.home('alice', { symmetric: true }), await lab.home('bob', { symmetric: true })]);
    const trade = await Trade.open(alice, bob);
    const sent = await alice.host.countSent('oifname != "lo"');
    const buyUpTo = async (megabytes, delivered) => {
      const errors = [];
      for (let call = 0; call < delivered + 2; call++) errors.push(await trade.tryCall(1_190_000));
      console.log(`  the seller has sent ${(await sent()).bytes} bytes\n  ${errors[delivered]}`);
      assert.deepEqual(errors.slice(0, delivered), Array(delivered).fill(undefined));
      for (const error of errors.slice(delivered)) assert.match(error, new RegExp(`cap of ${megabytes} MB.*Forward a port`));
      // The cap excludes packet headers and handshakes.
      assert.ok((await sent()).bytes < megabytes * 1_050_000);
    };

    await buyUpTo(5, 2);
    await formCircle(alice, bob);
    await buyUpTo(10, 6);
    assert.match(JSON.stringify(await alice.rpc('node.diagnose')), /has reached its cap/);
    await trade.assertPaidOnce();
    await assertRelayed(alice, bob);
  });
}
