import assert from 'node:assert/strict';
import { sleep, until } from '../lib/system.mjs';

export const summary = 'A loopback-only peer and a peer with --network off send no packet, while a public peer on their LAN is active.';

// The kernel itself sends IPv6 neighbour discovery and multicast listener reports.
const ownTraffic = 'oifname != "lo" meta l4proto != ipv6-icmp';

export default async function (lab) {
  await lab.repeat(async () => {
    const router = await lab.router('router');
    const settings = {
      loopback: { args: ['--listen', '/ip4/127.0.0.1/tcp/7421'] },
      off: { args: ['--listen', '/ip4/0.0.0.0/tcp/7421'], env: { HYPERSPACE_NETWORK: 'off' } },
      public: {},
    };
    const sent = {};
    const peers = [];
    for (const [name, options] of Object.entries(settings)) {
      const host = await lab.lanHost(name, router);
      sent[name] = await host.countSent(ownTraffic);
      peers.push(lab.install(host, options));
    }
    await Promise.all(peers.map((peer) => peer.start()));

    await until('the public peer to send a packet', async () => (await sent.public()).packets > 0);
    await Promise.all(peers.map((peer) => peer.rpc('tool.discover', { query: 'anything' })));
    await Promise.all(peers.slice(0, 2).map((peer) => peer.rpc('node.diagnose')));
    await sleep(3);

    for (const name of ['loopback', 'off']) assert.equal((await sent[name]()).packets, 0, `The ${name} peer sent packets.`);
    console.log(`  packets sent: loopback 0, off 0, public ${(await sent.public()).packets}`);
  });
}
