import { tradeBetweenHomes } from '../lib/scenarios.mjs';

export const summary = 'Like two-homes, on an internet without IPv4. Each router is a stateful firewall.';
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs({ family: 6 });
  await lab.repeat(() => tradeBetweenHomes(lab, { router: { family: 6 } }));
}
