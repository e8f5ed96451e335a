import { existsSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { chromium } from 'playwright-core'

const names = ['chromium', 'chromium-browser', 'google-chrome']
const axe = readFileSync(fileURLToPath(import.meta.resolve('axe-core/axe.min.js')), 'utf8')

/** Calls a peer's API as its owner at a terminal. */
export async function call(peer, token, method, params) {
  const response = await fetch(new URL('rpc', peer), {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'Hyperspace-User': 'person' },
    body: JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }),
  })
  const { result, error } = await response.json()
  if (error) throw new Error(`${method}: ${error.message}`)
  return result
}

/** Launches the Chromium installed on this machine. */
export const launch = (args = []) =>
  chromium.launch({
    executablePath: process.env.PATH.split(delimiter).flatMap(folder => names.map(name => join(folder, name))).find(existsSync),
    args: ['--disable-gpu', '--disable-background-networking', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost', ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []), ...args],
  })

/** Returns the serious and critical accessibility violations that axe finds on the page. */
export async function findings(page) {
  await page.evaluate(axe)
  const { violations } = await page.evaluate(() => globalThis.axe.run())
  return violations
    .filter(v => v.impact === 'serious' || v.impact === 'critical')
    .map(v => `${new URL(page.url()).hash} ${v.id}: ${v.nodes.map(n => `${n.target} ${n.any[0]?.message ?? ''}`).slice(0, 3).join('; ')}`)
}
