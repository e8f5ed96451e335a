import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { launch } from './browser.mjs'
import { checkLayout, phone } from './pages.mjs'
import { recordRun, startTeam } from './peers.mjs'
import { button, expectValue, listRatings, places, task, textbox } from './reviewing.mjs'
import { serve } from './workers.mjs'

const [browser, team] = await Promise.all([launch(), startTeam()])
after(() => Promise.all([browser.close(), team.dispose()]))
const { admin, member } = team

const object = '{"account":"Supplies","net":1.10,"reference":12345678901234567890,"paid":false,"tags":["a",2.50],"note":null}'
const types = { account: 'string', net: 'number', reference: 'number', paid: 'boolean', tags: 'array', note: ['string', 'null'] }
const schema = { type: 'object', properties: Object.fromEntries(Object.entries(types).map(([name, type]) => [name, { type }])) }

/** Answers a table of one long and wide row with a model that always gives the same answer. */
async function runBatch(taskType, content, ...options) {
  await using model = createServer(async (request, response) => {
    const { stream } = await json(request)
    const message = { role: 'assistant', content }
    const reply = { id: 'reply', model: 'stand-in', usage: { prompt_tokens: 9, completion_tokens: 9 } }
    const body = JSON.stringify({ ...reply, choices: [{ index: 0, [stream ? 'delta' : 'message']: message, finish_reason: 'stop' }] })
    response.writeHead(200, { 'content-type': stream ? 'text/event-stream' : 'application/json', connection: 'close' })
    response.end(stream ? `data: ${body}\n\ndata: [DONE]\n\n` : body)
  })
  await new Promise(listening => model.listen(0, '127.0.0.1', listening))
  const columns = Array.from({ length: 20 }, (_, i) => `a_column_with_a_rather_long_name_${i}`)
  const rows = [
    ['supplier', 'description', ...columns],
    ['Acme Rail', 'A ticket to Lyon. '.repeat(40), ...columns.map((_, i) => `00${i}`)],
  ]
  await writeFile(join(admin.home, `${taskType}.csv`), rows.map(row => row.join()).join('\n'))
  await writeFile(join(admin.home, 'prompt.txt'), 'You code invoices.')
  await writeFile(join(admin.home, 'schema.json'), JSON.stringify(schema))
  const url = `http://127.0.0.1:${model.address().port}/v1`
  await admin.run('batch', `${taskType}.csv`, '--prompt', 'prompt.txt', '--type', taskType, '--model', url, '--model-name', 'stand-in', ...options)
}

async function checkFirstScreen(page, name) {
  assert.equal(await task(page).getByRole('term').first().textContent(), 'supplier')
  assert.equal(await page.getByText('Acme Rail').count(), 1)
  const [editor, verdicts] = await Promise.all([textbox(page, name).boundingBox(), button(page, 'Accept').boundingBox()])
  assert.ok(editor.y + editor.height <= verdicts.y && verdicts.y + verdicts.height <= phone.height, JSON.stringify({ editor, verdicts }))
}

const readResults = taskType => readFile(join(admin.home, `${taskType}.results.csv`), 'utf8')
const listCorrections = async taskType => (await listRatings(admin, taskType)).map(rating => rating[2])

for (const [place, openReview] of Object.entries(places)) {
  test(`${place}: a row shows its fields once, with the answer on a phone’s first screen`, async t => {
    const taskType = `plain-${place}`
    await runBatch(taskType, '1.10')
    const page = await openReview(t, browser, admin, taskType, phone)
    await expectValue(page, 'Answer', '1.10')
    await checkFirstScreen(page, 'Answer')
    await checkLayout(page, `review-row-${place}`)

    await button(page, 'Edit').click()
    await page.keyboard.type('Travel')
    await button(page, 'Save correction').click()
    await page.getByText('No run is waiting').waitFor()
    assert.deepEqual(await listCorrections(taskType), ['Travel'])
    await runBatch(taskType, '{"lessons": []}')
    assert.match(await readResults(taskType), /,Travel,,,0,task_/)
    assert.deepEqual(await member.call('runs.list', { taskType }), [])
  })

  test(`${place}: an object is edited field by field, and keeps its other values exactly`, async t => {
    const taskType = `object-${place}`
    await runBatch(taskType, object, '--schema', 'schema.json')
    const page = await openReview(t, browser, admin, taskType, phone)
    await expectValue(page, 'net', '1.10')
    await checkFirstScreen(page, 'account')
    await checkLayout(page, `review-object-${place}`)

    await textbox(page, 'account').fill('Travel "2"')
    await page.getByLabel('paid').selectOption('true')
    await textbox(page, 'net').fill('1,5')
    await page.getByText('Enter a number').waitFor()
    assert.ok(await button(page, 'Save correction').isDisabled())
    await checkLayout(page, `review-invalid-${place}`)
    await textbox(page, 'net').fill('1.10')
    await button(page, 'Save correction').click()
    await page.getByText('No run is waiting').waitFor()
    const corrected = object.replace('Supplies', 'Travel \\"2\\"').replace('false', 'true')
    assert.deepEqual(await listCorrections(taskType), [corrected])

    await button(page, 'Back').click()
    await expectValue(page, 'account', 'Travel "2"')
    await checkLayout(page, `review-amend-${place}`)
    await textbox(page, 'net').fill('20.50')
    await textbox(page, 'note').fill('007')
    await button(page, 'Save correction').click()
    await page.getByText('No run is waiting').waitFor()
    assert.deepEqual(await listCorrections(taskType), [corrected.replace('1.10', '20.50').replace('null', '"007"')])
    await runBatch(taskType, '{"lessons": []}', '--schema', 'schema.json')
    assert.match(await readResults(taskType), /,"Travel ""2""",20.50,12345678901234567890,true,"\[""a"",2.50\]",007,,,0,task_/)
    assert.deepEqual(await member.call('runs.list', { taskType }), [])
  })
}

test('words that are typed on an object become a remark, and its fields stay editable', async t => {
  await recordRun(admin, 'remark', 'Code this invoice.', object)
  const page = await places.link(t, browser, admin, 'remark')
  await textbox(page, 'net').waitFor()
  await page.keyboard.type('Always use Travel for rail.')
  await expectValue(page, 'Remark', 'Always use Travel for rail.')
  await expectValue(page, 'account', 'Supplies')
  await checkLayout(page, 'review-remark')
  await button(page, 'Save remark').click()
  await page.getByText('No run is waiting').waitFor()
  assert.deepEqual(await listCorrections('remark'), ['Remark: Always use Travel for rail.'])
  await button(page, 'Back').click()
  await expectValue(page, 'Remark', 'Always use Travel for rail.')
})

test('a field that the agent left out can be added', async t => {
  await recordRun(admin, 'missing', 'Code this invoice.', '{"account":"Supplies"}')
  const page = await places.link(t, browser, admin, 'missing', phone)
  await page.getByText('Add a field').click()
  await textbox(page, 'Name of the field').fill('cost center')
  await button(page, 'Add').click()
  await textbox(page, 'cost center').fill('Sales')
  await checkLayout(page, 'review-added-field')
  await button(page, 'Save correction').click()
  await page.getByText('No run is waiting').waitFor()
  assert.deepEqual(await listCorrections('missing'), ['{"account":"Supplies","cost center":"Sales"}'])
})

test('a plan is reviewed step by step', async t => {
  const taskType = 'planned'
  const steps = Array.from({ length: 250 }, (_, row) => ({ id: `row${row}`, taskType, input: { supplier: `Supplier ${row}` } }))
  await serve(t, { at: member, caller: admin }, taskType, ({ data }) => `Account of ${data.supplier}`)
  const { taskId } = await admin.call('recursive.run', { task: 'Code these.', taskType, plan: { steps }, budget: 5 })
  const page = await places.link(t, browser, admin, taskType, phone)
  await page.getByText('250 waiting').waitFor()
  const supplier = await task(page).getByRole('definition').textContent()
  await expectValue(page, 'Answer', `Account of ${supplier}`)
  await checkLayout(page, 'review-plan')

  await textbox(page, 'Answer').fill('Travel')
  await button(page, 'Save correction').click()
  await page.getByText('249 waiting').waitFor()
  await button(page, 'Back').click()
  await expectValue(page, 'Answer', 'Travel')

  const [run] = (await admin.call('runs.export', { taskType, reviewed: true })).runs
  assert.deepEqual([run.taskId, run.stepId, run.expected], [taskId, `row${supplier.split(' ')[1]}`, 'Travel'])
  assert.deepEqual(await member.call('runs.list', { taskType }), [])
})

test('a row that comes with a prompt shows its fields first', async t => {
  const input = '{"$parts":[{"content":"You code invoices."},{"content":{"supplier":"Acme Rail","2":1.10}}]}'
  await recordRun(admin, 'prompted', input, 'Supplies')
  const page = await places.link(t, browser, admin, 'prompted')
  assert.deepEqual((await task(page).innerText()).split(/\n+/), ['supplier', 'Acme Rail', '2', '1.10', 'You code invoices.'])
})
