import assert from 'node:assert/strict';
import { becomesDirect, reservation } from '../lib/scenarios.mjs';
import { happensWithin } from '../lib/system.mjs';

export const summary = 'Hole punching alone, with one given relay: one circuit, a circuit in each direction, and two peers behind one router.';
export const programs = ['ipfs'];

export default async function (lab) {
  const [relay] = await lab.ipfs({ count: 2 });
  const start = (hosts) => lab.peers(hosts, { args: ['--relay', relay.address], env: { HYPERSPACE_NETWORK: 'off' } });
  const connect = async (from, to) => from.rpc('node.connect', { multiaddr: await reservation(to) });
  await lab.repeat(async () => {
    const home = await lab.home('alice');
    const [alice, bob, carol, dave] = await start([home, await lab.home('bob'), await lab.home('carol'), await lab.lanHost('dave', home.router)]);
    await Promise.all([alice, bob, carol, dave].map(reservation));

    await connect(bob, alice);
    lab.report.rate('direct, one circuit', await becomesDirect(bob.host, alice.host), 19 / 20);

    await Promise.all([connect(bob, carol), connect(carol, bob)]);
    lab.report.rate('direct, a circuit in each direction', await becomesDirect(bob.host, carol.host), 19 / 20);

    // The router gave one of its two hosts another port toward the relay.
    await connect(carol, dave);
    lab.report.rate('direct, second host of a router', await becomesDirect(carol.host, dave.host), 19 / 20);

    await connect(dave, alice);
    assert.ok(await happensWithin(30, () => dave.host.isConnectedTo(alice.host.address)), 'Peers behind one router must connect over their LAN.');

    for (const peer of [alice, bob]) {
      const announced = (await peer.addresses()).filter((address) => address.startsWith(`/ip4/${peer.host.publicAddress}/`));
      assert.deepEqual(announced, [], `${peer.name} must not announce an external address that no dial-back confirmed.`);
    }
  });
}
