import assert from 'node:assert/strict';
import { formCircle } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'A peer with --network circles serves a member, and refuses a stranger who knows its address and its tool.';
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const circles = { env: { HYPERSPACE_NETWORK: 'circles' } };
    const [alice, member, stranger] = await Promise.all([
      lab.peer(await lab.publicHost('alice'), circles),
      lab.peer(await lab.home('member'), circles),
      lab.peer(await lab.home('stranger')),
    ]);
    await formCircle(alice, member);
    const trade = await Trade.open(alice, member, 'public');

    // The connection itself may succeed, because a stranger can present a ticket.
    await Promise.allSettled([stranger.rpc('node.connect', { multiaddr: alice.address })]);
    const attempt = new Trade(alice, stranger, trade.server, trade.toolId);
    await assert.rejects(attempt.call({ timeoutMs: 10_000 }), (error) => error.rpc !== undefined, "The stranger's call must fail.");
    assert.ok(!(await attempt.isDiscoverable()), 'The stranger must not discover the tool.');
    assert.equal(trade.server.executions.size, 1, 'The tool must run only for the member.');
    assert.deepEqual(await alice.neighbours(), [member.id]);
    await trade.assertPaidOnce();
  });
}
