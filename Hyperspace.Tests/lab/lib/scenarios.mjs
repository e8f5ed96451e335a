// Steps that several cases share.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { startPortMapping } from './services.mjs';
import { happensWithin, sleep, until } from './system.mjs';
import { Trade } from './trade.mjs';

/** A result of this size does not fit into one of kubo's circuits, which carry 128 KiB. */
export const largerThanCircuit = 300_000;

/** Waits until two peers count each other as neighbours. */
export const meet = (a, b) => until(`${a.name} and ${b.name} to meet`, async () => (await a.sees(b)) && b.sees(a));

/** Waits until a peer holds a reservation, and returns its circuit address. */
export const reservation = (peer) => until(`${peer.name} to reserve a relay`, async () => (await peer.circuitAddresses())[0]);

/** Returns whether two hosts get a TCP connection without a relay. The kernel is asked, not the peers. */
export const becomesDirect = (a, b) => happensWithin(30, () => a.isConnectedTo(b.publicAddress));

export async function assertRelayed(alice, bob) {
  assert.ok(!(await bob.host.isConnectedTo(alice.host.publicAddress)), 'The path must be relayed, or this case tests nothing.');
}

export const lossyLink = { roundTrip: 0.12, loss: 0.02 };

/** Starts peers in two homes that cannot punch. Each home has a lossy link, so a relayed packet crosses two. */
export async function distantHomes(lab) {
  const homes = [await lab.home('alice', { symmetric: true }), await lab.home('bob')];
  for (const home of homes) await home.router.degradeLink(lossyLink);
  return lab.peers(homes, { args: ['--model-strangers'] });
}

/** Buys a large result with the default timeout, and measures small calls while it arrives. */
export async function callBesideLargeResult(lab, trade, bytes) {
  const small = async () => {
    for (let call = 0; call < 7; call++) await sleep(2).then(() => lab.report.measure('small call beside it', () => trade.call()));
  };
  await Promise.all([lab.report.measure(`${bytes / 1e6} MB result`, () => trade.call({ bytes })), small()]);
}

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
  // A person adds it, because an agent's lesson stays private once the agent has read a stranger's result.
  await from.cli('lessons', 'add', text, '--audience', 'team');
  await until(`the lesson of ${from.name} to reach ${to.name}`, async () => (await to.rpc('lessons.list')).lessons.some((lesson) => lesson.text === text));
}

/** Starts peers in two new homes, which know only the bootstrap list. One buys from the other. */
export async function tradeBetweenHomes(lab, { router, directRate = 19 / 20 } = {}) {
  const [alice, bob] = await lab.peers([await lab.home('alice', router), await lab.home('bob', router)]);
  lab.report.time('start to API ready', Math.max(alice.startupSeconds, bob.startupSeconds));
  const trade = await Trade.open(alice, bob);
  lab.report.time('start to first paid call', bob.uptime(), 15);

  const direct = await becomesDirect(bob.host, alice.host);
  lab.report.rate('direct', direct, directRate);
  await trade.call({ bytes: direct ? largerThanCircuit : 16 });
  await trade.assertPaidOnce();

  for (const [peer, other] of [[alice, bob], [bob, alice]]) {
    assert.deepEqual(await peer.neighbours(), [other.id], `${peer.name} must not count IPFS nodes as neighbours.`);
    assert.equal((await peer.rpc('node.info')).connectedPeers, 1, `${peer.name} must not count IPFS nodes as connected peers.`);
  }
}

/** Starts a TCP-only kubo in a new home, and waits until it can punch. */
export async function kuboAtHome(lab, name, relays) {
  const kubo = await lab.kubo(await lab.home(name), { relays: relays.slice(0, 2) });
  await Promise.all(relays.map((relay) => kubo.connect(relay.address)));
  return { kubo, circuit: await kubo.circuitAddress() };
}

/** Starts a Hyperspace peer on a public host. With default settings, it relays for others. */
export const publicPeer = async (lab, name, options) => lab.peer(await lab.publicHost(name), options);

/** Starts two peers on a LAN without internet, and measures how soon they meet. */
export async function meetOnLan(lab, family) {
  const lan = await lab.router('switch', { uplink: false, family });
  const [alice, bob] = await lab.peers([await lab.lanHost('alice', lan), await lab.lanHost('bob', lan)]);
  await lab.report.measure('API ready to meeting', () => meet(alice, bob));
  lab.report.time('start to meeting', bob.uptime(), 5);
  await (await Trade.open(alice, bob)).assertPaidOnce();
}

/** Checks a small call, a 4 MB result and circle gossip between two homes that cannot punch. The public peer is not in their circle. */
export async function tradeThroughPublicPeer(lab, routers) {
  await lab.ipfs();
  await publicPeer(lab, 'volunteer');
  await lab.repeat(async () => {
    const [alice, bob] = await lab.peers([await lab.home('alice', routers[0]), await lab.home('bob', routers[1])]);
    const trade = await Trade.open(alice, bob);
    lab.report.time('start to first paid call', bob.uptime(), 15);
    await lab.report.measure('4 MB result', () => trade.call({ bytes: 4_000_000 }));

    await formCircle(alice, bob);
    await lab.report.measure('circle gossip, both ways', () => Promise.all([gossipLesson(alice, bob), gossipLesson(bob, alice)]));
    await trade.assertPaidOnce();
    await assertRelayed(alice, bob);
  });
}

/**
 * Causes a fault while a paid call is executing. `fault` receives a function that lets the tool respond. Measures the time to a working call.
 * Then retries the interrupted call, and checks that nothing was executed or paid twice.
 */
export async function recoverFrom(lab, trade, fault) {
  const key = randomUUID();
  let respond;
  trade.server.beforeResponse = () => new Promise((resolve) => (respond = resolve));
  // The interrupted call may succeed or fail. The retry below must succeed either way.
  const interrupted = Promise.allSettled([trade.call({ key })]);
  await until('the call to reach the tool', () => respond);
  trade.server.beforeResponse = undefined;

  await fault(respond);
  await lab.report.measure('fault to working call', () => trade.callUntilDelivered({ timeoutMs: 3000 }), 10);
  const [{ status }] = await interrupted;
  lab.report.rate('interrupted call completed without a retry', status === 'fulfilled');
  await trade.callUntilDelivered({ key });
  await trade.assertPaidOnce();
}

/** Punches between two kubo nodes in new homes, and records the rate "kubo direct". */
export async function punchBetweenKubos(lab, relays) {
  const [carol, dave] = await Promise.all([kuboAtHome(lab, 'carol', relays), kuboAtHome(lab, 'dave', relays)]);
  await dave.kubo.connect(carol.circuit);
  lab.report.rate('kubo direct', await happensWithin(30, () => dave.kubo.isDirectlyConnectedTo(carol.kubo.id)));
}

/**
 * Checks port mapping with one protocol against miniupnpd: two peers behind one router, a call from the internet, a router restart and shutdown.
 * The router is symmetric and the lab has no relay, so only the mapping can carry the call.
 */
export async function mapPorts(lab, protocol) {
  const router = await lab.router('router', { symmetric: true });
  const options = { pcp: protocol !== 'UPnP', upnp: protocol === 'UPnP' };
  // miniupnpd enables PCP and NAT-PMP together. The first byte of a request is its version.
  if (protocol === 'NAT-PMP') await router.nft('add rule inet filter input udp dport 5351 @th,64,8 2 drop');
  const { daemon, rules } = await startPortMapping(router, options);
  const [alice, carol, bob] = await lab.peers([await lab.lanHost('alice', router), await lab.lanHost('carol', router), await lab.publicHost('bob')]);
  // The peers may also relay for each other, and those addresses start with the router's address too.
  const isMapped = (address) => address.startsWith(`${router.multiaddr}/`) && !address.includes('/p2p-circuit');
  const mapped = (peer) => until(`${peer.name} to announce a mapped address`, async () => (await peer.addresses()).find(isMapped));
  const portOf = (address) => address.split('/')[4];
  const [address, other] = [await mapped(alice), await mapped(carol)];
  assert.notEqual(portOf(address), portOf(other));
  await until(`alice to report ${protocol}`, () => alice.log.includes(`is forwarded to port 7421 (${protocol})`));
  assert.deepEqual((await rules()).match(/(?<=dnat ip to )\S+/g).sort(), [alice, carol].map((peer) => `${peer.host.address}:7421`));

  await bob.cli('connect', address);
  await (await Trade.open(alice, bob)).assertPaidOnce();

  await daemon.stop();
  await router.nft('flush chain inet filter prerouting_miniupnpd; flush chain inet filter miniupnpd');
  await router.changeAddress();
  await startPortMapping(router, options);
  // A UPnP router announces nothing that the peer reads, and the next renewal is two minutes away.
  if (protocol === 'UPnP') await alice.host.ip('addr add 192.168.1.200/24 dev eth0');
  await lab.report.measure('router restart to new mapping', () => mapped(alice), 10);
  assert.equal(portOf(await mapped(alice)), portOf(address));

  assert.ok((await rules()).includes(`${alice.host.address}:7421`));
  await alice.stop();
  await until('the mapping to be deleted', async () => !(await rules()).includes(`${alice.host.address}:7421`));
}
