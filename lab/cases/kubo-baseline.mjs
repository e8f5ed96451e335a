import { kuboAtHome } from '../lib/scenarios.mjs';
import { happensWithin } from '../lib/system.mjs';

export const summary = 'Two kubo nodes in two homes punch over TCP, without Hyperspace.';
export const programs = ['ipfs'];

export default async function (lab) {
  const relays = await lab.ipfs();
  await lab.repeat(async () => {
    const [carol, dave] = await Promise.all([kuboAtHome(lab, 'carol', relays), kuboAtHome(lab, 'dave', relays)]);
    await dave.kubo.connect(carol.circuit);
    lab.report.rate('kubo direct', await happensWithin(30, () => dave.kubo.isDirectlyConnectedTo(carol.kubo.id)));
  });
}
