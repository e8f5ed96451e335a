import assert from 'node:assert/strict';
import { tradeBetweenHomes } from '../lib/scenarios.mjs';
import { startDns } from '../lib/services.mjs';

export const summary = 'Like two-homes, with a bootstrap list of nested /dnsaddr names and RSA peer IDs.';
export const programs = ['ipfs', 'dnsmasq'];

export default async function (lab) {
  const nodes = await lab.ipfs({ rsa: true });
  assert.ok(nodes.every((node) => node.id.startsWith('Qm')));

  // The shape of the real list: one name for all nodes, then a name per node, whose records include transports that we cannot dial.
  const txt = { '_dnsaddr.bootstrap.lab.test': [] };
  const hosts = {};
  for (const { id, host } of nodes) {
    const name = `${host.name}.bootstrap.lab.test`;
    txt['_dnsaddr.bootstrap.lab.test'].push(`dnsaddr=/dnsaddr/${name}/p2p/${id}`);
    txt[`_dnsaddr.${name}`] = [`dnsaddr=/dns/${name}/udp/4001/quic-v1/p2p/${id}`, `dnsaddr=/dns/${name}/tcp/4001/p2p/${id}`];
    hosts[name] = host.address;
  }
  await startDns(lab, { txt, hosts });
  lab.bootstrap = nodes.map((node) => `/dnsaddr/bootstrap.lab.test/p2p/${node.id}`);

  await lab.repeat(() => tradeBetweenHomes(lab));
}
