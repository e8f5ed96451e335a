// Opens pages for the browser tests, and checks what every view and dialog must satisfy. Set SCREENSHOTS to a folder to save each checked state.
// Set DASHBOARD_OUT to the output of the dashboard's build, to try a change without building the peer.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { extname, join } from 'node:path'
import { findings } from './browser.mjs'
import { timeoutMs } from './peers.mjs'

export const desktop = { width: 1360, height: 850 }
export const phone = { width: 390, height: 750 }
const minTouchHeight = 44

const serveBuild = route => route.fulfill({ path: globSync(join(process.env.DASHBOARD_OUT, `assets/index-*${extname(route.request().url())}`))[0] })

/** Opens a link in a new browser profile, which closes with the test. An uncaught error on the page fails the test. */
export async function open(test, browser, link, viewport = desktop) {
  const context = await browser.newContext({ viewport })
  context.setDefaultTimeout(timeoutMs)
  if (process.env.DASHBOARD_OUT) await context.route('**/assets/index-*', serveBuild)
  const errors = []
  context.on('weberror', error => errors.push(String(error.error())))
  test.after(async () => {
    await context.close()
    assert.deepEqual(errors, [])
  })
  const page = await context.newPage()
  await page.goto(link)
  await page.getByRole('heading', { level: 1 }).waitFor({ state: 'attached' })
  return page
}

/** Signs in to a peer's dashboard, and goes to a route such as "lessons". */
export async function openDashboard(test, browser, peer, route = '', viewport = desktop) {
  const page = await open(test, browser, await peer.createLink(), viewport)
  await page.goto(`${peer.url}#/${route}`)
  return page
}

/** Runs in the page. Returns what leaves the view, and the controls that are too low to touch. */
function measure(minHeight) {
  const scope = document.querySelector('dialog[open]') ?? document.documentElement
  const describe = element => `<${element.localName}> "${(element.textContent || element.ariaLabel || '').trim().slice(0, 40)}"`
  const boxes = [scope, ...scope.querySelectorAll('.card')]
  const problems = boxes.filter(box => box.scrollWidth > box.clientWidth).map(box => `${describe(box)} is too narrow for its content`)
  for (const control of scope.querySelectorAll('a[href], button, input, select, summary, textarea')) {
    if (!control.checkVisibility() || control.matches('.skip')) continue
    const { height, left, right, bottom } = (control.closest('label') ?? control).getBoundingClientRect()
    // A link inside a sentence is exempt, as in WCAG's rule for target sizes.
    const isInSentence =
      control.matches('a') && [...control.parentElement.childNodes].some(node => node.nodeType === Node.TEXT_NODE && /\p{L}{2}/u.test(node.data))
    if (Math.round(height) < minHeight && !isInSentence) problems.push(`${describe(control)} is ${Math.round(height)} px high`)
    if (control.matches('dialog footer *') && (left < 0 || right > innerWidth || bottom > innerHeight)) problems.push(`${describe(control)} is out of view`)
  }
  return [...new Set(problems)]
}

/** Asserts that the page, or its open dialog, fits a desktop and a phone and is accessible. */
export async function checkLayout(page, name) {
  const before = page.viewportSize()
  const problems = await findings(page)
  for (const viewport of [desktop, phone]) {
    await page.setViewportSize(viewport)
    if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}-${viewport.width}.png`) })
    const found = await page.evaluate(measure, viewport === phone ? minTouchHeight : 0)
    problems.push(...found.map(problem => `${name} at ${viewport.width} px: ${problem}`))
  }
  await page.setViewportSize(before)
  assert.deepEqual(problems, [])
}
