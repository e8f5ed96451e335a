import assert from 'node:assert/strict';
import { sleep, until } from '../lib/system.mjs';

export const summary = 'A kubo node that answers mDNS on the LAN is dialed once, is not a neighbour, and is not dialed again.';
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.repeat(async () => {
    const lan = await lab.router('switch', { uplink: false });
    const [host, kuboHost] = [await lab.lanHost('alice', lan), await lab.lanHost('kubo', lan)];
    const kubo = await lab.kubo(kuboHost, { configure: (config) => (config.Discovery.MDNS.Enabled = true) });
    // kubo dials the peers that it discovers. Blocking that leaves only alice's dials.
    await kuboHost.nft('table inet quiet { chain output { type filter hook output priority 0; tcp dport 7421 tcp flags == syn drop; }; }');
    const dials = await host.countSent(`ip daddr ${kuboHost.address} tcp dport 4001 tcp flags == syn`);
    const responses = await kuboHost.countSent('udp sport 5353');
    const alice = await lab.peer(host);

    await until('kubo to identify alice', async () => (await kubo.connectionsTo(alice.id)).length > 0 && (await kubo.api('id', alice.id)).AgentVersion);
    await sleep(1);
    await kubo.api('swarm/disconnect', `/p2p/${alice.id}`);
    const [dialsBefore, responsesBefore] = [(await dials()).packets, (await responses()).packets];
    // A network change resets the backoff and repeats the queries.
    await host.ip('addr add 192.168.1.200/24 dev eth0');
    await until('kubo to respond again', async () => (await responses()).packets >= responsesBefore + 3);
    await sleep(1);

    assert.ok(dialsBefore > 0);
    assert.equal((await dials()).packets, dialsBefore, 'alice dialed kubo again.');
    assert.deepEqual(await alice.neighbours(), []);
  });
}
