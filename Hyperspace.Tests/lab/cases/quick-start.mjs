import assert from 'node:assert/strict';
import { stopwatch, until } from '../lib/system.mjs';
import { price, ToolServer } from '../lib/trade.mjs';

export const summary = "The README's quick start with the real command line: start in two homes, paste one ticket, call a tool.";
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const noSettings = { env: { HYPERSPACE_NETWORK: undefined, HYPERSPACE_LOG: undefined } };
    const [alice, bob] = [lab.install(await lab.home('alice'), noSettings), lab.install(await lab.home('bob'), noSettings)];
    const elapsed = stopwatch();
    await Promise.all([alice, bob].map((peer) => peer.cli('start', '--detach')));

    await alice.cli('circle', 'create', 'team');
    const { ticket } = JSON.parse(await alice.cli('circle', 'invite', 'team', '--json'));
    await bob.cli('circle', 'join', ticket);
    lab.report.time('start to membership', elapsed());

    const server = await ToolServer.start(alice.host);
    await alice.cli('tools', 'add', 'noise', 'Generates noise of a given size.', '--url', server.url, '--price', `${price}`);
    const tool = await until('bob to discover the tool', async () => JSON.parse(await bob.cli('discover', 'noise', '--json'))[0]);
    const result = JSON.parse(await bob.cli('invoke', tool.id, '{"key":"hi","bytes":16}', '--json'));
    assert.deepEqual([result.ok, result.cost], [true, price]);

    const peers = await bob.cli('peers');
    console.log(peers);
    assert.match(peers, /direct|relayed/);
    await Promise.all([alice, bob].map((peer) => peer.cli('stop')));
  });
}
