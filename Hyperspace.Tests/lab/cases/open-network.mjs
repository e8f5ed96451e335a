import assert from 'node:assert/strict';
import { call, discover, runSample, sell, sentence, toolName } from '../lib/market.mjs';
import { programIn } from '../lib/peer.mjs';
import { sleep, until } from '../lib/system.mjs';

export const summary = 'Among 23 strangers, the runs of 12 buyers lead a newcomer to the good seller, and 7 free identities attack the ratings.';
export const programs = ['ipfs'];

// Ratings and counts are published in the background, and a newcomer has only one first search.
const publicationSeconds = 5;

export default async function (lab) {
  await lab.ipfs();
  await lab.repeat(async () => {
    // Ties go to the lowest peer ID, and therefore to the wrong seller.
    const sellers = (await lab.crowd('seller', 3)).sort((a, b) => (a.id < b.id ? -1 : 1));
    const wrong = await sell(sellers[0], () => [200, 'lost']);
    const flaky = await sell(sellers[1], (number) => (number % 2 === 0 ? [500, 'broken'] : [200, 'delivered']));
    const good = await sell(sellers[2], () => [200, 'delivered']);
    const labels = { [wrong]: 'wrong', [flaky]: 'flaky', [good]: 'good' };
    const names = (ids) => ids.map((id) => labels[id] ?? id.split('/')[1]);
    serve(lab, sellers[0], 5, 0.001);
    serve(lab, sellers[2], 4, 0.002);
    const buyers = await lab.crowd('buyer', 12);

    let newcomers = 0;
    const asNewcomer = async (step) => {
      const [[peer]] = await Promise.all([lab.crowd(`new${++newcomers}-`, 1), sleep(publicationSeconds)]);
      await until(`${peer.name} to join`, async () => (await peer.neighbours()).length > 0);
      const result = await step(peer);
      await peer.stop();
      return result;
    };
    const firstSearch = (title, search) =>
      asNewcomer(async (peer) => {
        let found;
        await lab.report.measure("a newcomer's first search", async () => (found = names(await search(peer))));
        console.log(`  ${title}: ${found.join(', ')}`);
        return found;
      });

    await until('all sellers to be found', async () => (await discover(buyers[0])).filter((id) => id in labels).length === 3);
    await until('both workers to be found', async () => (await buyers[0].rpc('tool.discover', { query: 'adds numbers' })).filter(isWorker).length === 2);
    const before = await asNewcomer(async (peer) => [names(await discover(peer))[0], await runTask(peer)]);
    console.log(`  without history: ${before[0]} seller, ${before[1] ? 'good' : 'wrong'} worker`);
    assert.deepEqual(before, ['wrong', false]);

    for (const buyer of buyers) {
      const chosen = [];
      while (chosen.length < 4) chosen.push(labels[await runSample(buyer)]);
      console.log(`  ${buyer.name} chose ${chosen.join(', ')}`);
      assert.ok(chosen.filter((label) => label === 'wrong').length <= 2, 'A buyer must leave the wrong seller after at most two calls.');
      for (let task = 0; task < 2; task++) await runTask(buyer, { rate: true });
    }

    assert.equal((await firstSearch('by name', (peer) => discover(peer, toolName)))[0], 'good');
    assert.equal((await firstSearch('by a sentence', (peer) => discover(peer, sentence)))[0], 'good');
    const searchMatrix = async (peer) => (await peer.rpc('matrix.search', { query: sentence })).map((hit) => hit.id);
    assert.equal((await firstSearch('by matrix.search', searchMatrix))[0], 'good');

    // Strangers' ratings order searches, but select no worker.
    await asNewcomer(async (peer) => {
      const [best] = (await peer.rpc('tool.discover', { query: 'adds numbers' })).filter(isWorker);
      assert.ok(best.id.startsWith(sellers[2].id), "A newcomer's search must list the good worker first.");
      await runTask(peer, { rate: true });
      assert.ok(await runTask(peer), "After its own first rating, a newcomer's task must go to the good worker.");
    });

    for (const [index, buyer] of buyers.entries()) {
      const id = `${4711 + 97 * index}`;
      for (const malformed of [`#${id}`, id]) assert.equal((await call(buyer, good, malformed)).ok, false);
      assert.ok((await discover(buyer)).includes(good), `${buyer.name} lost the good seller over its own malformed IDs.`);
      assert.ok((await call(buyer, good, id.padStart(8, '0'))).ok);
    }
    console.log('  after two malformed IDs, all 12 buyers still find the good seller');

    const findLesson = async () => (await sellers[2].rpc('lessons.list', { forBuyers: true })).lessons.find(({ text }) => /8 digits/.test(text));
    const lesson = await until('the seller to propose a lesson', findLesson);
    const describe = async (peer) => (await peer.rpc('tool.discover', { query: toolName })).find(({ id }) => id === good).description;
    assert.ok(!(await describe(buyers[0])).includes(lesson.text), 'A lesson must wait for its approval.');
    await sellers[2].approve('lessons', 'approve', lesson.id, '--for-buyers');
    assert.ok((await asNewcomer(describe)).includes(lesson.text), 'A newcomer must receive the lesson before its first call.');
    console.log(`  a newcomer reads the lesson from ${lesson.buyers} buyers: ${lesson.text}`);

    // Over 40 % of a seller's raters exclude it, which takes eight identities here.
    const attackers = await lab.crowd('attacker', 7);
    await attack(attackers.slice(0, 1), good, -1);
    assert.equal((await firstSearch('1 identity buries the good seller', discover))[0], 'good');
    await attack(attackers.slice(1), good, -1);
    assert.ok((await firstSearch('7 identities bury it', discover)).includes('good'), 'Up to 40 % of the raters must not exclude a seller.');
    await attack(attackers, wrong, 1);
    await asNewcomer(async (peer) => {
      const chosen = [];
      while (chosen.length < 6) chosen.push(labels[await runSample(peer)]);
      console.log(`  they also promote the wrong seller, and a newcomer chooses ${chosen.join(', ')}`);
      assert.ok(chosen.filter((label) => label === 'wrong').length <= 2 && chosen.at(-1) === 'good', 'Own experience must prevail.');
    });
    for (const buyer of buyers) assert.equal((await discover(buyer))[0], good, `The attack misled ${buyer.name}.`);
    console.log('  all 12 buyers keep the good seller');
  });
}

const isWorker = (tool) => tool.name.endsWith('sum');

function serve(lab, peer, answer, price) {
  const terms = ['--price', `${price}`, '--description', 'Adds numbers.', '--audience', 'public', '--no-sandbox'];
  peer.host.spawn('worker', [...programIn(lab.options.build), 'task', 'serve', 'sum', ...terms, '--', 'echo', `${answer}`], peer.env);
}

/** Runs a public task, and returns whether its result was right. */
async function runTask(peer, { rate = false } = {}) {
  const task = await peer.rpc('recursive.run', { task: '2+2', taskType: 'sum', audience: 'public', budget: { max: 0.01 } });
  assert.equal(task.status, 'completed', JSON.stringify(task));
  const isRight = Number(task.output) === 4;
  if (rate) await peer.rpc('recursive.rate', { taskId: task.taskId, reward: isRight ? 1 : 0 });
  return isRight;
}

/** Each attacker buys once on credit, rates the seller, and votes in public for the words of the honest buyers' query. */
async function attack(attackers, toolId, value) {
  for (const attacker of attackers) {
    await discover(attacker);
    await call(attacker, toolId);
    assert.equal((await attacker.rpc('reputation.rate', { peerId: toolId.split('/')[0], value })).gossiped, 1);
    await attacker.rpc('matrix.feedback', { id: toolId, query: `${toolName} ${sentence}`, vote: value, audience: 'public' });
  }
}
