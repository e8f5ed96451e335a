import assert from 'node:assert/strict';
import { assertRelayed, formCircle, gossipLesson, largerThanCircuit } from '../lib/scenarios.mjs';
import { sleep, stopwatch } from '../lib/system.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'Both routers are symmetric and only kubo relays. Calls and a circle outlast the limits of a circuit.';
export const programs = ['ipfs'];

const circuitBytes = 128 * 1024;
const circuitSeconds = 120;

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const [alice, bob] = await lab.peers([await lab.home('alice', { symmetric: true }), await lab.home('bob', { symmetric: true })]);
    const trade = await Trade.open(alice, bob);
    lab.report.time('start to first paid call', bob.uptime(), 15);

    // No call is retried: the peers must renew their circuits before the relay closes them.
    const bytes = 4096;
    for (let sent = 0; sent < 3 * circuitBytes; sent += bytes) await trade.call({ bytes });
    await trade.call({ bytes: largerThanCircuit });

    // The tool is slow, so that a call is in flight when its circuit is replaced.
    await formCircle(alice, bob);
    trade.server.beforeResponse = () => sleep(5);
    for (const elapsed = stopwatch(); elapsed() < circuitSeconds + 10; ) await trade.call();
    await Promise.all([gossipLesson(alice, bob), gossipLesson(bob, alice)]);
    assert.deepEqual(await alice.neighbours(), [bob.id]);

    await trade.assertPaidOnce();
    await assertRelayed(alice, bob);
  });
}
