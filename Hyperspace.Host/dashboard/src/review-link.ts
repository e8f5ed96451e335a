// A reviewer's link is /review#TOKEN. The token moves into the browser's storage, so that no shared screen shows it. The address becomes /review#/ID, so
// that a bookmark finds its own token among those of several links.
import { isReviewPage } from './auth'

/** A reviewer's link. Its ID grants nothing. */
export interface Link {
  id: string
  token: string
}

const storageKey = 'hyperspace-review-links'
const maxLinks = 20

const findToken = (): string | undefined => /^#(sk-hs-\w+)$/.exec(location.hash)?.[1]
const findId = (): string | undefined => /^#\/([\da-f]+)/.exec(location.hash)?.[1]

// FNV-1a, because a page without TLS has no crypto.subtle.
const toId = (token: string): string =>
  (new TextEncoder().encode(token).reduce((hash, byte) => Math.imul(hash ^ byte, 0x01000193), 0x811c9dc5) >>> 0).toString(16)

function openLink(): Link | undefined {
  const known = JSON.parse(localStorage.getItem(storageKey) ?? '[]') as string[]
  const id = findId()
  const onlyToken = known.length === 1 ? known[0] : undefined
  const token = findToken() ?? (id ? known.find(candidate => toId(candidate) === id) : onlyToken)
  if (!token) return undefined
  localStorage.setItem(storageKey, JSON.stringify([...new Set([token, ...known])].slice(0, maxLinks)))
  if (!id) location.replace(`#/${toId(token)}`)
  return { id: toId(token), token }
}

/** The link that opened this page. Undefined in the dashboard, and in a browser that has not stored the address's link. */
export const link: Link | undefined = isReviewPage ? openLink() : undefined

/** Returns whether the address no longer names the link that opened this page. */
export const isOtherLink = (): boolean => findToken() !== undefined || findId() !== link?.id
