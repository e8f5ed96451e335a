import { mapPorts } from '../lib/scenarios.mjs';

export const summary = 'Two peers behind one router map ports with NAT-PMP, restore them after a router restart and delete them on shutdown.';
export const programs = ['miniupnpd'];

export default (lab) => lab.repeat(() => mapPorts(lab, 'NAT-PMP'));
