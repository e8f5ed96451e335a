import { callBesideLargeResult, lossyLink } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'At 120 ms and 2% loss, a 4 MB result arrives with the default timeout, and small calls overtake it.';
export const programs = ['python3'];

export default async function (lab) {
  await lab.repeat(async () => {
    const [server, home] = [await lab.publicHost('alice'), await lab.home('bob')];
    await home.router.degradeLink(lossyLink);
    const alice = await lab.peer(server);
    const trade = await Trade.open(alice, await lab.peer(home, { args: ['--bootstrap', alice.address] }));
    await callBesideLargeResult(lab, trade, 4_000_000);
    await trade.assertPaidOnce();
  });
}
