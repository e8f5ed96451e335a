import { meet } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'The bootstrap node is down. Two homes that ran before meet again through DHT servers that they remember.';
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.repeat(async () => {
    const [bootstrapNode] = await lab.ipfs({ count: 5 });
    lab.bootstrap = [bootstrapNode.address];
    const peers = await lab.peers([await lab.home('alice'), await lab.home('bob')]);
    await meet(...peers);

    await Promise.all(peers.map((peer) => peer.stop()));
    await bootstrapNode.die();
    const [alice, bob] = await Promise.all(peers.map((peer) => peer.start()));
    const trade = await Trade.open(alice, bob);
    lab.report.time('restart to first paid call', bob.uptime());
    await trade.assertPaidOnce();
  });
}
