import assert from 'node:assert/strict';
import { formCircle, gossipLesson, publicPeer } from '../lib/scenarios.mjs';
import { startProxy } from '../lib/services.mjs';
import { until } from '../lib/system.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'Two offices reach only a proxy with a password. They join a circle through a public member on port 443, without DNS or IPFS.';
export const programs = ['tinyproxy'];

const password = 'open-sesame';

async function office(lab, name) {
  const router = await lab.router(`${name}-router`, { forward: false });
  const proxy = await startProxy(router, { user: name, password });
  return { proxy, peer: await lab.peer(await lab.lanHost(name, router), { env: { HTTPS_PROXY: proxy.url } }) };
}

export default async function (lab) {
  await lab.repeat(async () => {
    const [member, ann, ben] = await Promise.all([publicPeer(lab, 'member', { args: ['--wss-port', '443'] }), office(lab, 'ann'), office(lab, 'ben')]);
    await lab.report.measure('tickets to membership', () => formCircle(member, ann.peer, ben.peer));
    assert.ok(ann.proxy.daemon.log.includes(`CONNECT ${member.host.address}:443`), 'The proxy saw no tunnel to the member.');
    await gossipLesson(member, ann.peer);
    await (await Trade.open(member, ann.peer, 'team')).assertPaidOnce();

    // The offices reach each other through the member's relay.
    await until('the offices to reserve the relay', async () => (await ann.peer.circuitAddresses()).length > 0);
    await (await Trade.open(ann.peer, ben.peer, 'team')).assertPaidOnce();

    assert.ok(!(await ann.peer.describe()).includes(password) && !ann.peer.log.includes(password), 'The proxy password was printed.');
  });
}
