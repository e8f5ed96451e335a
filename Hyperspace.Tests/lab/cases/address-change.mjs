import { becomesDirect, recoverFrom } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = "The seller's router, then the buyer's router, gets a new address during a call. Calls work again and nothing is paid twice.";
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const [alice, bob] = await lab.peers([await lab.home('alice'), await lab.home('bob')]);
    const trade = await Trade.open(alice, bob);
    for (const { host } of [alice, bob]) {
      lab.report.rate('direct before the fault', await becomesDirect(bob.host, alice.host));
      await recoverFrom(lab, trade, async (respond) => {
        await host.router.changeAddress();
        respond();
      });
    }
  });
}
