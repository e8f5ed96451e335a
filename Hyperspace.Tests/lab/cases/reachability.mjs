import assert from 'node:assert/strict';
import { until } from '../lib/system.mjs';

export const summary = 'Peers learn whether they are public. The others hold two reservations, prefer Hyperspace relays and replace a dead relay.';
export const programs = ['ipfs'];

const status = async (peer) => (await peer.rpc('node.info')).network;

const becomes = (peer, reachability, relays) =>
  until(`${peer.name} to be ${reachability} with ${relays} relays`, async () => {
    const network = await status(peer);
    return network.reachability === reachability && network.relays.length === relays;
  });

export default async function (lab) {
  await lab.repeat(async () => {
    const nodes = await lab.ipfs();
    const alice = await lab.peer(await lab.home('alice'));
    await lab.report.measure('API ready to private', () => becomes(alice, 'private', 2), 5);

    const [lost] = (await status(alice)).relays;
    await nodes.find((node) => node.id === lost).die();
    await lab.report.measure('relay death to replacement', () =>
      until('alice to replace the relay', async () => (await status(alice)).relays.filter((relay) => relay !== lost).length >= 2),
    );

    const home = await lab.home('forwarded');
    await home.router.nft(`table ip forward {
      chain prerouting { type nat hook prerouting priority dstnat; iifname "eth0" tcp dport 7421 dnat to ${home.address}; }
    }`);
    const forwarded = await lab.peer(home);
    await lab.report.measure('API ready to public, forwarded port', () => becomes(forwarded, 'public', 0), 5);
    assert.ok((await forwarded.addresses()).some((address) => address.startsWith(`/ip4/${home.publicAddress}/tcp/7421`)));
    await until('alice to reserve at the Hyperspace peer', async () => (await status(alice)).relays.includes(forwarded.id));
    assert.equal((await status(alice)).reachability, 'private');
    await forwarded.stop();

    const server = await lab.peer(await lab.publicHost('server'));
    await lab.report.measure('API ready to public', () => becomes(server, 'public', 0), 5);
  });
}
