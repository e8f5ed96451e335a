import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { sleep } from '../lib/system.mjs';

export const summary = 'Measures the traffic, connections and memory of 20 and then of 80 idle peers. Needs 10 GB of memory.';
export const programs = ['ipfs'];

const secondsPerDay = 86_400;
const median = (values) => values.sort((a, b) => a - b)[values.length >> 1];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const peers = await lab.crowd('early', 20);
    const small = await measure(peers, lab.options.sleep);
    peers.push(...(await lab.crowd('late', 60)));
    const large = await measure(peers, lab.options.sleep);
    assert.ok(large <= 2 * small, `Four times the peers caused ${(large / small).toFixed(1)} times the traffic per peer.`);
  });
}

/** Lets the peers settle for `seconds`, measures for twice as long, and returns the mean megabytes per peer and day. */
async function measure(peers, seconds) {
  console.log(`  ${peers.length} peers have started`);
  await sleep(seconds);
  const before = peers.map(readBytes);
  await sleep(2 * seconds);
  const daily = peers.map((peer, index) => ((readBytes(peer) - before[index]) * secondsPerDay) / (2 * seconds) / 1e6);
  const mean = daily.reduce((sum, value) => sum + value) / peers.length;
  const connections = [];
  for (const peer of peers) connections.push((await peer.host.exec(['ss', '-Htn', 'state', 'established', 'src', peer.host.address])).split('\n').length);
  const memory = peers.map((peer) => Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${peer.daemon.pid}/status`, 'utf8'))[1]) / 1024);
  const spread = (values) => `median ${median(values).toFixed(0)}, max ${Math.max(...values).toFixed(0)}`;
  console.log(`  ${peers.length} peers: ${mean.toFixed(1)} MB a day (${spread(daily)}); connections: ${spread(connections)}; private MiB: ${spread(memory)}`);
  return mean;
}

/** Returns the bytes that a peer's host has received and sent, with all headers. */
function readBytes(peer) {
  const fields = /eth0:(.*)/.exec(readFileSync(`/proc/${peer.daemon.pid}/net/dev`, 'utf8'))[1].trim().split(/\s+/);
  return Number(fields[0]) + Number(fields[8]);
}
