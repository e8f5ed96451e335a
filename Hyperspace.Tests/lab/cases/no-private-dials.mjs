import assert from 'node:assert/strict';
import { Trade } from '../lib/trade.mjs';

export const summary = 'A server never dials the private or loopback addresses that distant peers announce.';
export const programs = ['ipfs'];

const decoyPort = 4999;
const decoys = ['10.1.2.3', '172.16.2.3', '192.168.2.3', '100.64.2.3', '169.254.2.3', '127.0.0.1'].map((ip) => `/ip4/${ip}/tcp/${decoyPort}`);
const privateRanges = '{ 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 100.64.0.0/10, 169.254.0.0/16 }';

export default async function (lab) {
  await lab.ipfs({ configure: (config) => (config.Addresses.AppendAnnounce = decoys) });
  await lab.repeat(async () => {
    const server = await lab.publicHost('server');
    const toPrivate = await server.countSent(`ip daddr ${privateRanges} meta l4proto tcp`);
    const toLoopback = await server.countSent(`oifname "lo" tcp dport { 7421, ${decoyPort} }`);

    const [buyer, seller] = await lab.peers([server, await lab.home('seller')]);
    const trade = await Trade.open(seller, buyer);
    // After a restart, the buyer dials every address that it remembers.
    await buyer.stop();
    await buyer.start();
    await trade.callUntilDelivered();

    assert.equal((await toPrivate()).packets, 0, 'The server sent packets to private addresses.');
    assert.equal((await toLoopback()).packets, 0, 'The server dialed announced loopback addresses.');
    await server.exec(['curl', '-m', '0.2', `http://10.1.2.3:${decoyPort}`], { check: false });
    assert.ok((await toPrivate()).packets > 0, 'The counter must see a deliberate dial.');
  });
}
