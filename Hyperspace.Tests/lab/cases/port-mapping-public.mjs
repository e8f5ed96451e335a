import { startPortMapping } from '../lib/services.mjs';
import { until } from '../lib/system.mjs';

export const summary = "kubo's AutoNAT confirms a mapped address, so a peer behind a symmetric router becomes publicly reachable.";
export const programs = ['ipfs', 'miniupnpd'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const host = await lab.home('alice', { symmetric: true });
    await startPortMapping(host.router);
    const alice = await lab.peer(host);
    await until('AutoNAT to confirm the mapped address', () => alice.log.includes('Public over IPv4'));
    lab.report.time('start to public', alice.uptime());
  });
}
