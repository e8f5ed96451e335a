import assert from 'node:assert/strict';
import { ModelTrade } from '../lib/model.mjs';
import { assertRelayed, distantHomes, formCircle } from '../lib/scenarios.mjs';
import { until } from '../lib/system.mjs';

export const summary = "Claude Code completes 20 turns that grow to 500 kB with a member's model, through kubo relays at 120 ms and 2% loss.";
export const programs = ['ipfs', 'python3', 'claude'];

const turns = 20;

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const [alice, bob] = await distantHomes(lab);
    // The requests add up to 5.5 MB, which exceeds a stranger's daily share of public relays.
    await formCircle(alice, bob);
    const model = await ModelTrade.open(alice, bob);
    model.script = ({ messages }) => {
      const turn = 1 + messages.filter((message) => message.role === 'tool').length;
      const call = { name: 'Bash', arguments: JSON.stringify({ command: `seq -s , ${100 + turn}0000 ${100 + turn}3100` }) };
      return [turn < turns ? { tool_calls: [{ index: 0, id: `call_${turn}`, type: 'function', function: call }] } : { content: 'All counted.' }];
    };

    // Without retries, the agent cannot hide a failed request.
    const env = { ANTHROPIC_BASE_URL: bob.api, ANTHROPIC_API_KEY: bob.token, CLAUDE_CODE_MAX_RETRIES: '0', CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC: '1' };
    const agent = bob.host.spawn('agent', ['env', '-C', bob.host.folder, 'claude', '-p', 'Count.', '--model', 'scripted', '--allowedTools', 'Bash'], env);
    await lab.report.measure(`${turns} turns`, async () => {
      for (let turn = 1; turn < turns; turn++) await agent.until(`turn ${turn}`, () => model.requestBytes.length >= turn);
      await until('the agent to finish', () => !agent.running);
    });
    console.log(`  requests of ${model.requestBytes[0]} to ${model.requestBytes.at(-1)} bytes`);
    assert.match(agent.log, /All counted\./);
    assert.equal(model.requestBytes.length, turns);
    assert.ok(model.requestBytes.at(-1) >= 500_000, 'The conversation must grow to 500 kB.');
    await assertRelayed(alice, bob);
  });
}
