// Steps that several cases share.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { happensWithin, until } from './system.mjs';
import { Trade } from './trade.mjs';

/** A result of this size does not fit into one of kubo's circuits, which carry 128 KiB. */
export const largerThanCircuit = 300_000;

/** Waits until two peers count each other as neighbours. */
export const meet = (a, b) => until(`${a.name} and ${b.name} to meet`, async () => (await a.sees(b)) && b.sees(a));

/** Waits until a peer holds a reservation, and returns its circuit address. */
export const reservation = (peer) => until(`${peer.name} to reserve a relay`, async () => (await peer.circuitAddresses())[0]);

/** Returns whether two hosts get a TCP connection without a relay. The kernel is asked, not the peers. */
export const becomesDirect = (a, b) => happensWithin(30, () => a.isConnectedTo(b.publicAddress));

/** Creates the circle "team" at `admin`, and lets each member join with a ticket. */
export async function formCircle(admin, ...members) {
  await admin.rpc('circle.create', { name: 'team' });
  for (const member of members) await member.rpc('circle.join', await invite(admin));
}

/** Returns the parameters for circle.join. */
export async function invite(admin) {
  const { ticket } = await admin.rpc('circle.invite', { name: 'team' });
  return { ticket };
}

/** Adds a lesson to the circle at one member, and waits until another member has it. */
export async function gossipLesson(from, to) {
  const text = `Use the staging database ${randomUUID().slice(0, 8)} for migrations.`;
  await from.rpc('lessons.add', { text, audience: 'team' });
  await until(`the lesson of ${from.name} to reach ${to.name}`, async () => (await to.rpc('lessons.list')).lessons.some((lesson) => lesson.text === text));
}

/** Starts peers in two new homes, which know only the bootstrap list. One buys from the other. Returns whether the path became direct. */
export async function tradeBetweenHomes(lab, routerOptions) {
  const [alice, bob] = await lab.peers([await lab.home('alice', routerOptions), await lab.home('bob', routerOptions)]);
  lab.report.time('start to API ready', Math.max(alice.startupSeconds, bob.startupSeconds));
  const trade = await Trade.open(alice, bob);
  lab.report.time('start to first paid call', bob.uptime(), 15);

  const direct = await becomesDirect(bob.host, alice.host);
  lab.report.rate('direct', direct, 19 / 20);
  await trade.call({ bytes: direct ? largerThanCircuit : 16 });
  await trade.assertPaidOnce();

  for (const [peer, other] of [[alice, bob], [bob, alice]]) {
    assert.deepEqual(await peer.neighbours(), [other.id], `${peer.name} must not count IPFS nodes as neighbours.`);
    assert.equal((await peer.rpc('node.info')).connectedPeers, 1, `${peer.name} must not count IPFS nodes as connected peers.`);
  }
  return direct;
}

/** Starts a TCP-only kubo in a new home, and waits until it can punch. */
export async function kuboAtHome(lab, name, relays) {
  const kubo = await lab.kubo(await lab.home(name), { relays: relays.slice(0, 2) });
  await Promise.all(relays.map((relay) => kubo.connect(relay.address)));
  return { kubo, circuit: await kubo.circuitAddress() };
}
