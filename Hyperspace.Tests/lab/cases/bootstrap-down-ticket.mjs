import { formCircle, gossipLesson, reservation } from '../lib/scenarios.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'No node of its bootstrap list answers. A new peer joins another home with a ticket.';
export const programs = ['ipfs'];

export default async function (lab) {
  const deadList = lab.bootstrap.join(',');
  await lab.ipfs();
  await lab.repeat(async () => {
    const [alice, bob] = await Promise.all([
      lab.peer(await lab.home('alice')),
      lab.peer(await lab.home('bob'), { env: { HYPERSPACE_PUBLIC_BOOTSTRAP: deadList } }),
    ]);
    await reservation(alice);
    await lab.report.measure('ticket to membership', () => formCircle(alice, bob));
    await gossipLesson(alice, bob);
    await (await Trade.open(alice, bob, 'team')).assertPaidOnce();
  });
}
