import assert from 'node:assert/strict';
import { startPortMapping } from '../lib/services.mjs';
import { until } from '../lib/system.mjs';

export const summary = 'Behind a router with a private external address, a peer reports double NAT and leaves no mapping.';
export const programs = ['miniupnpd'];

export default async function (lab) {
  await lab.repeat(async () => {
    const router = await lab.router('router');
    await router.ip('addr flush dev eth0', 'addr add 100.64.0.2/24 dev eth0');
    const { rules } = await startPortMapping(router);
    const alice = await lab.peer(await lab.lanHost('alice', router), { env: { HYPERSPACE_LOG: 'Debug' } });

    await until('alice to report double NAT', () => alice.log.includes('behind another NAT'));
    assert.ok(!(await alice.addresses()).some((address) => address.includes('100.64.0.2')));
    await until('the router to have no mapping', async () => !(await rules()).includes('dnat'));
  });
}
