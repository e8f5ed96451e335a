// Runs one case. run.mjs starts this file inside new namespaces.
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { Lab } from './lab.mjs';
import { createInternet, dnsAddress } from './network.mjs';
import { exec, labFolder } from './system.mjs';

async function assertNoRouteOut() {
  const links = JSON.parse(await exec(['ip', '-json', 'link']));
  const usable = links.filter((link) => link.flags.includes('UP') || link.link_type === 'ether');
  assert.deepEqual(usable.map((link) => link.ifname), [], 'The lab must start in an empty network namespace. Use Hyperspace.Tests/lab/run.mjs.');
  for (const family of ['-4', '-6']) assert.equal(await exec(['ip', family, 'route']), '', 'The lab must have no route out.');
}

/** Puts all of the lab's files in memory, and hides the machine's resolver. */
async function mountPrivateFiles() {
  const resolver = existsSync('/etc/resolv.conf') ? realpathSync('/etc/resolv.conf') : undefined;
  await exec(['mount', '-t', 'tmpfs', 'lab', '/run']);
  mkdirSync(`${labFolder}/tmp`, { recursive: true });
  if (!resolver) return;

  const replacement = resolver.startsWith('/run/') ? resolver : `${labFolder}/resolv.conf`;
  mkdirSync(dirname(replacement), { recursive: true });
  writeFileSync(replacement, `nameserver ${dnsAddress}\n`);
  if (replacement !== resolver) await exec(['mount', '--bind', replacement, resolver]);
}

const [name, options] = [process.argv[2], JSON.parse(process.argv[3])];
await assertNoRouteOut();
await mountPrivateFiles();
await createInternet();

const { default: scenario } = await import(`../cases/${name}.mjs`);
process.exit((await new Lab(name, options).execute(scenario)) ? 0 : 1);
