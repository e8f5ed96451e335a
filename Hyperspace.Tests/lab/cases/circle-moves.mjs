import { formCircle, gossipLesson, meet } from '../lib/scenarios.mjs';

export const summary = "All members of a circle stop and change address. They meet again under the circle's own rendezvous key.";
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    // The peers move from public hosts into homes, so their old addresses are useless. In circles mode, the public rendezvous key is unused.
    const peers = await lab.peers([await lab.publicHost('alice'), await lab.publicHost('bob')], { env: { HYPERSPACE_NETWORK: 'circles' } });
    await formCircle(...peers);
    await Promise.all(peers.map((peer) => peer.stop()));

    for (const { host } of peers) await (await lab.router(`${host.name}-router`)).attach(host);
    const [alice, bob] = await Promise.all(peers.map((peer) => peer.start()));
    await meet(alice, bob);
    lab.report.time('restart to meeting', bob.uptime());
    await gossipLesson(alice, bob);
  });
}
