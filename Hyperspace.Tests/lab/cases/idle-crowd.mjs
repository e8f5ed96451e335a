import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { sleep } from '../lib/system.mjs';

export const summary = 'Compares the traffic, connections and memory of 20 and of 80 idle peers, in two networks. Needs 12 GB of memory.';
export const programs = ['ipfs'];
export const requiredOption = 'idle';

const secondsPerDay = 86_400;
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];
const spread = (values) => `median ${median(values).toFixed(0)}, max ${Math.max(...values).toFixed(0)}`;

export default async function (lab) {
  await lab.repeat(async () => {
    const networks = [];
    for (const size of [20, 80]) {
      await lab.ipfs({ prefix: `kubo${size}-` });
      networks.push(await lab.crowd(`peer${size}-`, size));
      console.log(`  ${size} peers have started`);
    }

    // A server refreshes its routing table 5, 15, 35 and 75 minutes after joining, so a short run measures the joining.
    await sleep(lab.options.idle);
    const [small, large] = await Promise.all(networks.map((peers) => measure(peers, 2 * lab.options.idle)));
    assert.ok(large <= 2 * small, `Four times the peers caused ${(large / small).toFixed(1)} times the traffic per peer.`);
  });
}

/** Returns the mean megabytes per peer and day. */
async function measure(peers, seconds) {
  const protocolsBefore = await readProtocols(peers);
  const before = peers.map(readBytes);
  await sleep(seconds);
  const toDaily = (bytes) => (bytes * secondsPerDay) / seconds / 1e6;
  const daily = peers.map((peer, index) => toDaily(readBytes(peer) - before[index]));
  const mean = daily.reduce((sum, value) => sum + value) / peers.length;
  const memory = peers.map((peer) => Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${peer.daemon.pid}/status`, 'utf8'))[1]) / 1024);
  const protocols = [...(await readProtocols(peers))].map(([name, bytes]) => [name, toDaily(bytes - (protocolsBefore.get(name) ?? 0)) / peers.length]);
  const connections = [];
  for (const peer of peers) connections.push((await peer.host.exec(['ss', '-Htn', 'state', 'established', 'src', peer.host.address])).split('\n').length);
  console.log(`  ${peers.length} peers: ${mean.toFixed(1)} MB a day (${spread(daily)}); connections: ${spread(connections)}; private MiB: ${spread(memory)}`);
  console.log(`    by their own count: ${protocols.filter(([, value]) => value >= 0.05).map(([name, value]) => `${name} ${value.toFixed(1)}`).join(', ')}`);
  return mean;
}

/** Returns the sum of all peers' bytes for each protocol. */
async function readProtocols(peers) {
  const totals = new Map();
  for (const peer of peers) {
    const { traffic } = await peer.rpc('node.info');
    for (const { protocol, sent, received } of traffic.protocols) totals.set(protocol, (totals.get(protocol) ?? 0) + sent + received);
  }
  return totals;
}

/** Returns the bytes of a host's IP packets. The lab's internet is one bridge, so other hosts' ARP and multicast packets reach it too, and are left out. */
function readBytes(peer) {
  const [names, values] = readFileSync(`/proc/${peer.daemon.pid}/net/netstat`, 'utf8').match(/^IpExt:.*/gm).map((line) => line.split(' '));
  const read = (name) => Number(values[names.indexOf(name)]);
  return read('OutOctets') + read('InOctets') - read('InMcastOctets');
}
