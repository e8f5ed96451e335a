#!/usr/bin/env node
// Runs lab cases, each in its own network, mount and PID namespaces. See README.md.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

const usage = `Usage: node Hyperspace.Tests/lab/run.mjs [CASE…] [OPTION…]

  --list        List the cases.
  --runs N      Repeat each case N times (default: 1).
  --build DIR   Use the hyperspace.dll in this folder (default: the Debug build of Hyperspace.Host).
  --strict      Fail a case that misses a time or rate target.
  --keep        Keep the last run's network and processes until Ctrl-C.
  --logs DIR    Copy all logs to this folder.
  --log LEVEL   Set the peers' log level (default: Information).
  --toole DIR   Read ToolE's plugin_des.json and queries.csv from this folder, for the case search-order.
  --idle N      Let the peers of the case idle-crowd settle for N seconds, and measure for twice as long. Use at least 1200.
  --sleep N     Set the length of a laptop's sleep in seconds (default: 60).
  --timeout N   Set the maximum wait for one condition in seconds (default: 90).`;

const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const unshare = ['unshare', '--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const basePrograms = ['dotnet', 'bash', 'curl', 'ip', 'ss', 'nft', 'conntrack', 'mount', 'nsenter', 'setpriv', 'unshare'];
const allCases = readdirSync(here('cases')).map((file) => file.replace(/\.mjs$/, '')).sort();

function exitWithUsage(message) {
  console.error(`${message}\n\n${usage}`);
  process.exit(2);
}

function parseCommandLine() {
  const text = (fallback) => ({ type: 'string', default: fallback });
  const flag = { type: 'boolean', default: false };
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      help: flag,
      list: flag,
      strict: flag,
      keep: flag,
      runs: text('1'),
      sleep: text('60'),
      timeout: text('90'),
      log: text('Information'),
      logs: { type: 'string' },
      idle: { type: 'string' },
      toole: { type: 'string' },
      build: text(here('../../Hyperspace.Host/bin/Debug/net11.0')),
    },
  });
  for (const name of ['runs', 'sleep', 'timeout', 'idle'].filter((name) => name in values)) {
    if (!/^[1-9]\d*$/.test(values[name])) throw new Error(`Invalid --${name} '${values[name]}': expected a positive integer.`);
    values[name] = Number(values[name]);
  }
  const unknown = positionals.find((name) => !allCases.includes(name));
  if (unknown) throw new Error(`Unknown case '${unknown}'. Use --list to see the cases.`);
  const options = { ...values, build: resolve(values.build), logs: values.logs && resolve(values.logs) };
  return { names: positionals.length > 0 ? positionals : allCases, options };
}

/** Returns the reason why this machine cannot run a case, or undefined. */
function skipReason(programs) {
  if (process.platform !== 'linux') return 'the lab needs Linux';
  if (process.getuid() !== 0) return 'the lab needs root';
  const installed = (program) => process.env.PATH.split(delimiter).some((folder) => existsSync(join(folder, program)));
  const missing = [...basePrograms, ...programs].filter((program) => !installed(program));
  if (missing.length > 0) return `not on PATH: ${missing.join(', ')}`;

  const features = `mount -t tmpfs lab /run && ip netns add probe && ip link add name probe type bridge && ip link add type veth &&
    nft 'add table ip nat; add chain ip nat post { type nat hook postrouting priority srcnat; }; add rule ip nat post ct state new masquerade'`;
  const probe = spawnSync(unshare[0], [...unshare.slice(1), 'bash', '-c', features], { encoding: 'utf8' });
  return probe.status === 0 ? undefined : `namespaces, bridges or nftables are unavailable (${probe.stderr.trim().split('\n')[0]})`;
}

/** Runs one case. If this process dies, the kernel kills the case's processes, which frees its namespaces and files. */
function runIsolated(name, options) {
  // bash is process 1 because it reaps orphans, such as a peer started with --detach.
  const init = ['bash', '-c', '"$@"; exit $?', 'init'];
  const command = [...unshare, ...init, process.execPath, here('lib/main.mjs'), name, JSON.stringify(options)];
  return spawnSync('setpriv', ['--pdeathsig', 'KILL', ...command], { stdio: 'inherit' }).status === 0;
}

let names, options;
try {
  ({ names, options } = parseCommandLine());
} catch (error) {
  exitWithUsage(error.message);
}
if (options.help) {
  console.log(usage);
  process.exit(0);
}
if (!options.list && !existsSync(join(options.build, 'hyperspace.dll'))) {
  exitWithUsage(`${options.build} contains no hyperspace.dll. Run 'dotnet build Hyperspace.Host', or pass --build.`);
}

process.env.PATH += `${delimiter}/usr/sbin${delimiter}/sbin`;
const totals = { passed: 0, failed: 0, skipped: 0 };
for (const name of names) {
  const { summary, programs = [], requiredOption } = await import(`./cases/${name}.mjs`);
  if (options.list) {
    console.log(`${name.padEnd(24)}${summary}`);
    continue;
  }
  console.log(`== ${name}: ${summary}`);
  const reason = requiredOption && !options[requiredOption] ? `it needs --${requiredOption}` : skipReason(programs);
  const outcome = reason ? 'skipped' : runIsolated(name, options) ? 'passed' : 'failed';
  console.log(`${name} ${outcome}${reason ? `: ${reason}` : ''}\n`);
  totals[outcome]++;
}
if (!options.list) console.log(`${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped`);
process.exitCode = totals.failed > 0 ? 1 : 0;
