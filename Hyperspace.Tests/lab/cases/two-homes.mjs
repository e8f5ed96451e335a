import { tradeBetweenHomes } from '../lib/scenarios.mjs';

export const summary = "Two homes know only the bootstrap list. One pays for the other's tool, and the path becomes direct.";
export const programs = ['ipfs'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(() => tradeBetweenHomes(lab));
}
