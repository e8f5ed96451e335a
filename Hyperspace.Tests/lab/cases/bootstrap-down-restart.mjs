import { meet, publicPeer } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'All IPFS nodes are down. A peer that ran before rejoins through a Hyperspace peer that it remembers.';
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.repeat(async () => {
    const nodes = await lab.ipfs();
    const [alice, bob] = await Promise.all([publicPeer(lab, 'alice'), lab.peer(await lab.home('bob'))]);
    await meet(alice, bob);

    await bob.stop();
    await Promise.all(nodes.map((node) => node.die()));
    await bob.start();
    const trade = await Trade.open(alice, bob);
    lab.report.time('restart to first paid call', bob.uptime());
    await trade.assertPaidOnce();
  });
}
