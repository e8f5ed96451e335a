import assert from 'node:assert/strict';
import { reservation } from '../lib/scenarios.mjs';
import { happensWithin } from '../lib/system.mjs';

export const summary = 'Hole punching alone, with one given relay: one circuit, a circuit in each direction, and two peers behind one router.';
export const programs = ['ipfs'];

// A socket to the router's address would not prove which of its two hosts answered.
const becomesDirect = (from, to) =>
  happensWithin(30, async () => (await from.rpc('node.neighbours')).some(({ peerId, path }) => peerId === to.id && path === 'direct'));

export default async function (lab) {
  const [relay] = await lab.ipfs({ count: 2 });
  const start = (host, env) => lab.peer(host, { args: ['--relay', relay.address], env: { HYPERSPACE_NETWORK: 'off', ...env } });
  const withoutIPv6 = { DOTNET_SYSTEM_NET_DISABLEIPV6: '1' };
  const connect = async (from, to) => from.rpc('node.connect', { multiaddr: await reservation(to) });
  await lab.repeat(async () => {
    const home = await lab.home('alice');
    const hosts = [home, await lab.home('bob'), await lab.home('carol'), await lab.lanHost('dave', home.router)];
    const [alice, bob, carol, dave] = await Promise.all(hosts.map((host) => start(host, host.name === 'bob' ? withoutIPv6 : {})));
    await Promise.all([alice, bob, carol, dave].map(reservation));

    await connect(bob, alice);
    lab.report.rate('direct, one circuit', await becomesDirect(bob, alice), 19 / 20);

    await Promise.all([connect(bob, carol), connect(carol, bob)]);
    lab.report.rate('direct, a circuit in each direction', await becomesDirect(bob, carol), 19 / 20);

    // The router gave one of its two hosts another port toward the relay.
    await connect(carol, dave);
    lab.report.rate('direct, second host of a router', await becomesDirect(carol, dave), 19 / 20);

    for (const peer of [alice, bob]) {
      const announced = (await peer.addresses()).filter((address) => address.startsWith(`/ip4/${peer.host.publicAddress}/`));
      assert.deepEqual(announced, [], `${peer.name} must not announce an external address that no dial-back confirmed.`);
    }
  });
}
