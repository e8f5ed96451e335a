import { gossipLesson, invite } from '../lib/scenarios.mjs';

export const summary = 'The inviter moves after it issued a ticket. The joining peer finds it through the DHT.';
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    // In circles mode, the peers cannot meet under the public rendezvous key.
    const [alice, bob] = await lab.peers([await lab.publicHost('alice'), await lab.home('bob')], { env: { HYPERSPACE_NETWORK: 'circles' } });
    await alice.rpc('circle.create', { name: 'team' });
    const ticket = await invite(alice);
    await alice.stop();
    await (await lab.router('alice-router')).attach(alice.host);
    await alice.start();

    await lab.report.measure('ticket to membership', () => bob.rpc('circle.join', ticket));
    await gossipLesson(alice, bob);
  });
}
