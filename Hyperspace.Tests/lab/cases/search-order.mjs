import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { sleep, until } from '../lib/system.mjs';

export const summary = "A newcomer finds ToolE's tools at 20 strangers at least 0.9 times as well as a peer that owns them all.";
export const programs = ['ipfs'];
export const requiredOption = 'toole';

const queryCount = 100;
const toName = (name) => name.replace(/[^\w.-]/g, '_');

export default async function (lab) {
  const tools = Object.entries(JSON.parse(readFileSync(`${lab.options.toole}/plugin_des.json`, 'utf8')));
  const rows = readFileSync(`${lab.options.toole}/queries.csv`, 'utf8').split(/\r?\n/).map((line) => /^"?(.+?)"?,([^,"]+)$/.exec(line));
  const labelled = rows.filter((row) => row && tools.some(([name]) => name === row[2]));
  const queries = Array.from({ length: queryCount }, (_, index) => labelled[Math.floor(((index + 0.5) * labelled.length) / queryCount)]);
  const offer = (peer, [name, description], audience) =>
    peer.rpc('tool.register', { name: toName(name), description, inputSchema: { type: 'object' }, provider: { type: 'http', url: 'http://127.0.0.1:9/' }, audience });
  const score = async (peer, method) => {
    let right = 0;
    for (const [, query, tool] of queries) if ((await peer.rpc(method, { query }))[0]?.name === toName(tool)) right++;
    return right;
  };

  await lab.ipfs();
  await lab.repeat(async () => {
    const owner = await lab.peer(await lab.publicHost('owner'), { localTools: 'all', env: { HYPERSPACE_NETWORK: 'off' } });
    for (const tool of tools) await offer(owner, tool, 'private');
    // The first search starts the embedding of all tools, which ends while the sellers start.
    await owner.rpc('matrix.search', { query: 'weather' });
    const sellers = await lab.crowd('seller', 20);
    for (const [index, tool] of tools.entries()) await offer(sellers[index % sellers.length], tool, 'public');
    await sleep(10);

    const ratios = [];
    for (const method of ['tool.discover', 'matrix.search']) {
      const [newcomer] = await lab.crowd(method.split('.')[0], 1);
      await until(`${newcomer.name} to join`, async () => (await newcomer.neighbours()).length > 0);
      const [remote, local] = [await score(newcomer, method), await score(owner, method)];
      console.log(`  ${method}: the right tool is first for ${remote} of ${queryCount} queries, and for ${local} on the owner`);
      ratios.push(remote / local);
      assert.equal((await newcomer.rpc(method, { query: 'WeatherTool' }))[0].name, 'WeatherTool');
      await newcomer.stop();
    }
    assert.ok(Math.min(...ratios) >= 0.9, `The newcomer reached only ${ratios.map((ratio) => ratio.toFixed(2)).join(' and ')} of the owner's score.`);
  });
}
