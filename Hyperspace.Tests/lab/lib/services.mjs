// Third-party servers: DNS, an HTTP proxy and a router's port mapping daemon.
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { dnsAddress } from './network.mjs';

const listening = (host, daemon, name, port) =>
  daemon.until(`${name} to listen`, () => host.exec(['ss', '-Hltun', 'sport', '=', `:${port}`]));

/** Starts dnsmasq at the address in every host's resolv.conf. `txt` maps names to lists of strings, and `hosts` maps names to IP addresses. */
export async function startDns(lab, { txt = {}, hosts = {} }) {
  const host = await lab.publicHost('dns', { address: dnsAddress });
  const records = [
    ...Object.entries(txt).flatMap(([name, values]) => values.map((value) => `--txt-record=${name},${value}`)),
    ...Object.entries(hosts).map(([name, address]) => `--host-record=${name},${address}`),
  ];
  const options = ['--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--local=/#/', '--log-queries'];
  const daemon = host.spawn('dnsmasq', ['dnsmasq', ...options, ...records]);
  await listening(host, daemon, 'dnsmasq', 53);
  return daemon;
}

/** Starts tinyproxy on a router. It accepts CONNECT only to port 443. Returns the process and the value for HTTPS_PROXY. */
export async function startProxy(router, { user, password } = {}) {
  const config = ['Port 3128', `Listen ${router.lanAddress}`, 'ConnectPort 443', 'Timeout 600', 'LogLevel Connect'];
  if (user) config.push(`BasicAuth ${user} ${password}`);
  writeFileSync(`${router.folder}/tinyproxy.conf`, `${config.join('\n')}\n`);
  const daemon = router.spawn('tinyproxy', ['tinyproxy', '-d', '-c', `${router.folder}/tinyproxy.conf`]);
  await listening(router, daemon, 'tinyproxy', 3128);
  return { daemon, url: `http://${user ? `${user}:${password}@` : ''}${router.lanAddress}:3128` };
}

/** Starts miniupnpd on a router. `pcp` enables both PCP and NAT-PMP. Returns the process and a function that lists the forwarding rules. */
export async function startPortMapping(router, { pcp = true, upnp = true } = {}) {
  await router.nft(`
    table inet filter {
      chain miniupnpd {}
      chain prerouting_miniupnpd {}
      chain postrouting_miniupnpd {}
      chain prerouting { type nat hook prerouting priority dstnat; jump prerouting_miniupnpd; }
    }`);
  const config = [
    'ext_ifname=eth0',
    'listening_ip=lan',
    `enable_natpmp=${pcp ? 'yes' : 'no'}`,
    `enable_upnp=${upnp ? 'yes' : 'no'}`,
    'secure_mode=yes',
    `uuid=${randomUUID()}`,
    'allow 1024-65535 192.168.0.0/16 1024-65535',
    'deny 0-65535 0.0.0.0/0 0-65535',
  ];
  const file = `${router.folder}/miniupnpd.conf`;
  writeFileSync(file, `${config.join('\n')}\n`);
  const daemon = router.spawn('miniupnpd', ['miniupnpd', '-d', '-f', file, '-P', `${router.folder}/miniupnpd.pid`]);
  await listening(router, daemon, 'miniupnpd', pcp ? 5351 : 1900);
  return { daemon, rules: () => router.exec(['nft', 'list', 'chain', 'inet', 'filter', 'prerouting_miniupnpd']) };
}
