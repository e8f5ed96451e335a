// Steps that the tests of the lessons' views share.
import { checkLayout } from './pages.mjs'
import { until } from './peers.mjs'

export const longName = 'customer-success-and-platform-engineering-emea-north'

export const row = (page, text) => page.getByRole('listitem').filter({ hasText: text })

/** Presses a button, checks the layout of its dialog, and submits it. Returns the dialog's text. */
export async function confirm(button, name, submit, fill = () => undefined) {
  await button.click()
  const dialog = button.page().getByRole('dialog')
  await fill(dialog)
  await checkLayout(button.page(), name)
  const text = await dialog.innerText()
  await dialog.getByRole('button', { name: submit, exact: true }).click()
  await dialog.waitFor({ state: 'detached' })
  return text
}

/** Returns the button for a lesson's action. */
export const action = (page, label, { id }) => page.getByRole('button', { name: `${label} lesson ${id.slice(0, 8)}` }).last()

export const typeLesson = text => dialog => dialog.getByRole('textbox', { name: 'Lesson', exact: true }).fill(text)

/** Waits until the agents of a task type receive exactly these texts at each peer. */
export async function expectDelivered(peers, taskType, texts) {
  for (const peer of peers) {
    await until(`${taskType} to deliver [${texts}]`, async () => {
      const { lessons, instructions } = await peer.call('playbook.show', { taskType })
      return lessons.length === texts.length && texts.every(text => instructions.includes(text))
    })
  }
}

export const findActive = async (peer, taskType) => (await peer.call('lessons.list', { taskType, status: 'active' })).lessons[0]

/** Waits until a peer has all of another peer's earlier records, by sending it a later one. */
export async function sync(from, to) {
  const { id } = await from.call('lessons.add', { text: `Marker ${crypto.randomUUID().slice(0, 6)}.`, taskType: 'marker' })
  await until('the marker', async () => (await to.call('lessons.list', { taskType: 'marker' })).lessons.some(lesson => lesson.id === id))
  await from.call('lessons.delete', { id })
}
