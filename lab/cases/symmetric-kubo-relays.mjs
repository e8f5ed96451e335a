import assert from 'node:assert/strict';
import { sleep, stopwatch } from '../lib/system.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'Both routers are symmetric and only kubo relays. Small calls outlast the byte limit and the time limit of a circuit.';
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
    for (const elapsed = stopwatch(); elapsed() < circuitSeconds + 10; await sleep(2)) await trade.call();

    await trade.assertPaidOnce();
    assert.ok(!(await bob.host.isConnectedTo(alice.host.publicAddress)), 'The path must be relayed, or this case tests nothing.');
  });
}
