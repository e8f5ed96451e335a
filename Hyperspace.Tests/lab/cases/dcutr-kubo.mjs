import assert from 'node:assert/strict';
import { kuboAtHome, reservation } from '../lib/scenarios.mjs';
import { happensWithin } from '../lib/system.mjs';

export const summary = 'DCUtR works with kubo in both roles: kubo opens the circuit, and Hyperspace opens the circuit.';
export const programs = ['ipfs'];

// kubo loses about three in ten TCP punches even with itself, so each role gets several new partners.
const maxPartners = 5;

export default async function (lab) {
  const relays = await lab.ipfs();
  await lab.repeat(async () => {
    const alice = await lab.peer(await lab.home('alice'));
    const roles = {
      initiator: async ({ kubo }) => kubo.connect(await reservation(alice)),
      responder: ({ circuit }) => alice.rpc('node.connect', { multiaddr: circuit }),
    };
    await reservation(alice);

    for (const [role, openCircuit] of Object.entries(roles)) {
      let direct = false;
      for (let partners = 1; partners <= maxPartners && !direct; partners++) {
        const partner = await kuboAtHome(lab, `${role}${partners}`, relays);
        await openCircuit(partner);
        direct = await happensWithin(20, () => partner.kubo.isDirectlyConnectedTo(alice.id));
        lab.report.rate(`direct, Hyperspace as ${role}`, direct);
      }
      assert.ok(direct, `None of ${maxPartners} punches succeeded with Hyperspace as ${role}.`);
    }
  });
}
