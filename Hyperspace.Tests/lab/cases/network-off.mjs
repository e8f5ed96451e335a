import assert from 'node:assert/strict';
import { formCircle } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'A peer with --network off opens no port to its LAN, but can join and serve a member that listens there.';

export default async function (lab) {
  await lab.repeat(async () => {
    const router = await lab.router('router');
    const env = { HYPERSPACE_NETWORK: 'off' };
    const alice = await lab.peer(await lab.lanHost('alice', router), { env, args: ['--listen', '/ip4/0.0.0.0/tcp/7421'] });
    const bob = await lab.peer(await lab.lanHost('bob', router), { env });
    assert.equal(await bob.host.exec(['ss', '-Hltun', 'not', 'src', '127.0.0.1']), '');

    await formCircle(alice, bob);
    const trade = await Trade.open(bob, alice);
    await trade.assertPaidOnce();
  });
}
