import { tradeBetweenHomes } from '../lib/scenarios.mjs';

export const summary = 'Like two-homes, on an internet without IPv4. Each router is a stateful firewall.';
export const programs = ['ipfs'];

export default async function (lab) {
  // kubo's routing table accepts at most two peers per bucket from IPv6 networks whose provider it does not know.
  await lab.ipfs({ family: 6, count: 3 });
  await lab.repeat(() => tradeBetweenHomes(lab, { router: { family: 6 } }));
}
