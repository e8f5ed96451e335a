import { recoverFrom } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'The relay between two symmetric routers loses power during a call. Calls work again and nothing is paid twice.';
export const programs = ['ipfs'];

/** Returns the relay that carries the calls: the relay that receives the most bytes from the seller during a few calls. */
async function relayInUse(trade, relays) {
  const counters = await Promise.all(relays.map((relay) => trade.seller.host.countSent(`ip daddr ${relay.host.address}`)));
  for (let call = 0; call < 3; call++) await trade.call({ bytes: 4096 });
  const bytes = await Promise.all(counters.map(async (read) => (await read()).bytes));
  return relays[bytes.indexOf(Math.max(...bytes))];
}

export default async function (lab) {
  await lab.repeat(async () => {
    const relays = await lab.ipfs();
    const [alice, bob] = await lab.peers([await lab.home('alice', { symmetric: true }), await lab.home('bob', { symmetric: true })]);
    const trade = await Trade.open(alice, bob);
    const relay = await relayInUse(trade, relays);
    await recoverFrom(lab, trade, async (respond) => {
      await relay.die();
      respond();
    });
  });
}
