import assert from 'node:assert/strict';
import { until } from '../lib/system.mjs';

export const summary = 'A dual-stack host behind an IPv4 firewall relays after an inbound IPv6 connection, and still holds a reservation.';
export const programs = ['ipfs'];

const status = async (peer) => (await peer.rpc('node.info')).network;

export default async function (lab) {
  await lab.ipfs({ count: 2 });
  await lab.repeat(async () => {
    const host = await lab.publicHost('server');
    await host.ip('addr add 2d00:ffff::2/16 dev eth0 nodad', 'route add default via 2d00::1');
    await host.nft('table ip firewall { chain input { type filter hook input priority 0; iifname "eth0" ct state new drop; }; }');
    const server = await lab.peer(host);
    await until('the server to be private with two relays', async () => {
      const { reachability, relays } = await status(server);
      return reachability === 'private' && relays.length === 2;
    });

    const visitor = await lab.peer(await lab.home('visitor', { family: 6 }), { args: ['--bootstrap', `/ip6/2d00:ffff::2/tcp/7421/p2p/${server.id}`] });
    await until('the visitor to reserve at the server', async () => (await status(visitor)).relays.includes(server.id));
    assert.equal((await status(server)).reachability, 'public');
    assert.notEqual((await status(visitor)).reachability, 'public');
    assert.ok((await server.circuitAddresses()).some((address) => address.startsWith('/ip4/')), 'The server must stay reachable over IPv4.');
  });
}
