// `hyperspace dashboard` puts a one-time code in the URL fragment. The browser sends the code only in the request that exchanges it for a session.
import { saveNickname } from './nicknames'

/** The storage key of the session's token. */
export const keyName = 'hyperspace-key'
const raterName = 'hyperspace-rater'

const encode = (text: string) => new TextEncoder().encode(text)
const hex = (bytes: ArrayBuffer) => Array.from(new Uint8Array(bytes), byte => byte.toString(16).padStart(2, '0')).join('')

/** Returns the session's token if the listener proves that it already knows the token, and otherwise null. Rejects if the peer is unavailable. */
export async function provenToken(): Promise<string | null> {
  const token = localStorage.getItem(keyName)
  if (!token) return null
  const hash = await crypto.subtle.digest('SHA-256', encode(token))
  const nonce = crypto.randomUUID()
  const response = await fetch(`/proof?id=${hex(hash).slice(0, 16)}&nonce=${nonce}`)
  if (response.status === 503) throw new Error('The peer is starting.')
  const key = await crypto.subtle.importKey('raw', hash, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign'])
  return response.headers.get('Hyperspace-Proof') === hex(await crypto.subtle.sign('HMAC', key, encode(` ${nonce}`))) ? token : null
}

/** Exchanges the code in the URL for a session. Returns false if the code is used or expired, or null if the URL has no code. */
export async function signIn(): Promise<boolean | null> {
  const [, code, nicknames] = /^#code=([\w-]+)(&.+)?$/.exec(location.hash) ?? []
  if (!code) return null
  history.replaceState(null, '', location.pathname)
  const response = await fetch('/dashboard/session', { method: 'POST', body: code })
  if (!response.ok) return false
  localStorage.setItem(keyName, await response.text())
  // The demo's link names its peers, which are strangers.
  new URLSearchParams(nicknames).forEach((name, peerId) => saveNickname(peerId, name))
  return true
}

/** Whether this is a reviewer's page on the remote listener. */
export const isReviewPage = location.pathname === '/review'

/** Returns the ID that keeps this browser's ratings apart from those of the dashboard's other users. A reviewer's link has its own name. */
export function getRater(): string | null {
  if (isReviewPage) return null
  if (!localStorage.getItem(raterName)) localStorage.setItem(raterName, crypto.randomUUID())
  return localStorage.getItem(raterName)
}
