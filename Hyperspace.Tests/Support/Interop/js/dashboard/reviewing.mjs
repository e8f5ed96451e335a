// The steps that the tests of the Review page share.
import { open, openDashboard } from './pages.mjs'
import { until } from './peers.mjs'

/** The two places in which a person reviews. Each function opens the queue of a task type. */
export const places = {
  dashboard: (t, browser, peer, taskType, viewport) => openDashboard(t, browser, peer, `review?type=${taskType}`, viewport),
  link: async (t, browser, peer, taskType, viewport) => open(t, browser, await peer.createReviewLink(`dana-${taskType}`.slice(0, 32), taskType), viewport),
}

export const button = (page, name) => page.getByRole('button', { name, exact: true })
export const textbox = (page, name) => page.getByRole('textbox', { name, exact: true })
export const task = page => page.getByRole('region', { name: 'Task', exact: true })

/** Waits until a text box holds a value. */
export const expectValue = (page, name, value) => until(`"${value}" in ${name}`, async () => (await textbox(page, name).inputValue()) === value)

/** Returns the message of the run on the screen, which the tests start with "Question". */
export const readTask = page => task(page).getByText('Question').textContent()

/** Waits until the page shows another run, and returns its message. */
export async function nextTask(page, previous) {
  await task(page).getByText(previous).waitFor({ state: 'detached' })
  return readTask(page)
}

/** Returns the stored ratings of a task type's runs as [input, reward, correction], without the neutral reward of a shared run. */
export async function listRatings(peer, taskType) {
  const runs = await peer.call('runs.list', { taskType })
  return runs.flatMap(run => run.feedback.filter(item => item.reward !== 0.5).map(({ reward, correction }) => [run.input, reward, correction]))
}

/** Records a run that the circle receives. Returns its ID. */
export async function shareRun(peer, taskType, input, output) {
  const { trajectoryId } = await peer.call('selfImproving.recordTrajectory', { taskType, input, output, steps: [{ name: 'lookup' }], reward: 0.5 })
  return trajectoryId
}

/** Waits until each peer lists a run with a verdict. */
export const expectVerdict = (peers, id, verdict) =>
  Promise.all(peers.map(peer => until(`the verdict ${verdict}`, async () => (await peer.call('runs.list', { id }))[0]?.verdict === verdict)))
