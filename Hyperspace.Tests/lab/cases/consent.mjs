import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { programIn } from '../lib/peer.mjs';

export const summary = 'The first start that joins prints the notice once, the selected mode persists, and an older data directory stays off.';

export default async function (lab) {
  await lab.repeat(async () => {
    const peer = lab.install(await lab.home('alice'), { env: { HYPERSPACE_NETWORK: undefined } });

    /** Starts the peer in the background, and returns the mode and the lines that precede "Started". */
    const start = async (...args) => {
      const command = ['sh', '-c', '"$@" 2>&1', 'sh', ...programIn(lab.options.build), 'start', '--detach', '--local-tools', 'none', ...args];
      const lines = (await peer.host.exec(command, { env: peer.env })).split('\n');
      const { network } = await peer.rpc('node.info');
      await peer.rpc('node.health').then(({ status }) => assert.equal(status, network.mode === 'off' || network.loopbackOnly ? 'ok' : 'degraded'));
      await peer.cli('stop');
      return [network.mode, lines.length - 1];
    };

    assert.deepEqual(await start('--listen', '/ip4/127.0.0.1/tcp/0'), ['public', 0], 'A loopback start does not join.');
    assert.deepEqual(await start(), ['public', 0], 'The loopback address persists.');
    await peer.cli('config', 'unset', 'listen');
    assert.deepEqual(await start(), ['public', 3], 'The first start that joins prints the notice.');
    assert.deepEqual(await start(), ['public', 0], 'The notice is printed once.');
    assert.deepEqual(await start('--network', 'off'), ['off', 0]);
    assert.deepEqual(await start(), ['off', 0], 'The mode persists.');

    for (const file of ['config.json', 'config.lock', 'network-notice']) rmSync(`${peer.data}/${file}`);
    assert.deepEqual(await start(), ['off', 1], 'An older data directory stays off and prints a hint.');
    await peer.cli('network', 'public');
    assert.deepEqual(await start(), ['public', 3]);
  });
}
