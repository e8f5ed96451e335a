import { tradeThroughPublicPeer } from '../lib/scenarios.mjs';

export const summary = 'One router is symmetric. A call, a 4 MB result and circle gossip pass through a public Hyperspace peer.';
export const programs = ['ipfs'];

export default (lab) => tradeThroughPublicPeer(lab, [{ symmetric: true }, { symmetric: false }]);
