import { becomesDirect, recoverFrom } from '../lib/scenarios.mjs';
import { sleep } from '../lib/system.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = "The buyer's laptop, then the seller's laptop, sleeps during a call (--sleep). Calls work again and nothing is paid twice.";
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const [alice, bob] = await lab.peers([await lab.home('alice'), await lab.home('bob')]);
    const trade = await Trade.open(alice, bob);
    for (const laptop of [bob, alice]) {
      lab.report.rate('direct before the fault', await becomesDirect(bob.host, alice.host));
      await recoverFrom(lab, trade, async (respond) => {
        laptop.daemon.signal('SIGSTOP');
        await laptop.host.setCable(false);
        respond();
        await sleep(lab.options.sleep);
        await laptop.host.router.forgetConnections();
        await laptop.host.setCable(true);
        laptop.daemon.signal('SIGCONT');
      });
    }
  });
}
