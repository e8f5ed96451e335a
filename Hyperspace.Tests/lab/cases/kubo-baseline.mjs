import { punchBetweenKubos, tradeBetweenHomes } from '../lib/scenarios.mjs';

export const summary = 'In the same lab, Hyperspace punches no less often than two kubo nodes do over TCP.';
export const programs = ['ipfs'];

export default async function (lab) {
  const relays = await lab.ipfs();
  await lab.repeat(async () => {
    await punchBetweenKubos(lab, relays);
    await tradeBetweenHomes(lab, { directRate: 'kubo direct' });
  });
}
