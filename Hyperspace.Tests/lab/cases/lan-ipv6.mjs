import { meetOnLan } from '../lib/scenarios.mjs';

export const summary = 'Two peers meet and trade on an IPv6-only LAN without internet.';

export default (lab) => lab.repeat(() => meetOnLan(lab, 6));
