import assert from 'node:assert/strict';
import { ModelTrade } from '../lib/model.mjs';
import { assertRelayed, callBesideLargeResult, distantHomes } from '../lib/scenarios.mjs';
import { sleep } from '../lib/system.mjs';
import { Trade } from '../lib/trade.mjs';

export const summary = 'Through kubo relays at 120 ms and 2% loss, a long stream, a large prompt and a 1.5 MB result arrive whole.';
export const programs = ['ipfs', 'python3'];

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    const [alice, bob] = await distantHomes(lab);
    const trade = await Trade.open(alice, bob);
    await callBesideLargeResult(lab, trade, 1_500_000);
    await trade.assertPaidOnce();

    const model = await ModelTrade.open(alice, bob);
    const tokens = Array.from({ length: 1000 }, (_, index) => ` ${index}`);
    model.script = async function* () {
      for (const content of tokens) yield sleep(0.02).then(() => ({ content }));
    };
    await lab.report.measure('1,000 tokens at 50 a second', async () => assert.equal(await model.chat('Count.'), tokens.join('')));
    model.script = ({ messages }) => [{ content: `${messages[0].content.length}` }];
    await lab.report.measure('150 kB prompt', async () => assert.equal(await model.chat('word '.repeat(30_000)), '150000'));
    assert.equal(model.requestBytes.length, 2, 'Each request must reach the model once.');
    await assertRelayed(alice, bob);
  });
}
