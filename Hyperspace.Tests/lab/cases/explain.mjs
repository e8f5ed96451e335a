import assert from 'node:assert/strict';
import { until } from '../lib/system.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'status shows the path to each peer, and doctor and a failed call name the failing step.';
export const programs = ['ipfs'];

const finding = (peer, part) =>
  until(`doctor to report '${part}' on ${peer.name}`, async () => (await peer.rpc('node.diagnose')).findings.find((found) => found.part === part));

export default async function (lab) {
  const nowhere = lab.bootstrap.join(',');
  await lab.ipfs();
  await lab.repeat(async () => {
    const offline = await lab.peer(await lab.home('offline'), { env: { HYPERSPACE_PUBLIC_BOOTSTRAP: nowhere } });
    assert.equal((await finding(offline, 'bootstrap')).severity, 'broken');
    assert.equal((await offline.rpc('node.health')).status, 'degraded');
    console.log(await offline.describe().then((text) => text.slice(text.lastIndexOf('--- '))));
    await offline.stop();

    const [alice, bob] = await lab.peers([await lab.home('alice'), await lab.home('bob', { symmetric: true })]);
    const trade = await Trade.open(alice, bob);
    await finding(bob, 'NAT type');
    const status = await bob.cli('status');
    console.log(status, await bob.cli('peers'), await bob.cli('doctor'), await alice.cli('doctor'));
    assert.match(status, /connections +1\n/);
    assert.match(status, /peer 1 +\S+: relayed \(limited\) via \S+, [\d.]+ ms/);

    await alice.stop();
    const error = await trade.call().then(assert.fail, (failure) => failure.message);
    console.log(error);
    assert.match(error, /Failing step: reservation/);
    assert.doesNotMatch(error, /192\.168/);
  });
}
