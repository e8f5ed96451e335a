import { meet } from '../lib/scenarios.mjs';

export const summary = 'Peers meet when their LAN comes up after the start: when a cable is plugged in, and when an IPv6-only interface appears.';

export default async function (lab) {
  await lab.repeat(async () => {
    const lan = await lab.router('switch', { uplink: false });
    const lan6 = await lab.router('switch6', { uplink: false, family: 6 });
    const hosts = [await lab.lanHost('alice', lan), await lab.lanHost('bob', lan)];
    await Promise.all(hosts.map((host) => host.setCable(false)));
    const peers = await lab.peers(hosts);
    await Promise.all(hosts.map((host) => host.setCable(true)));
    await lab.report.measure('cable to meeting', () => meet(...peers), 5);

    // These hosts were created for IPv4, so their new IPv6 addresses go through duplicate address detection.
    await Promise.all(hosts.map((host) => host.setCable(false)));
    for (const peer of peers) await peer.stop();
    await Promise.all(peers.map((peer) => peer.start()));
    for (const host of hosts) await lan6.attach(host);
    await lab.report.measure('IPv6 interface to meeting', () => meet(...peers), 5);
  });
}
