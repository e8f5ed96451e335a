// `hyperspace dashboard` puts a one-time code in the URL fragment. The browser sends the code only in the request that exchanges it for a session.

const keyName = 'hyperspace-key'

/** Returns the origin-scoped key that is required in addition to the cookie, because browsers send cookies to every port of a host. */
export const pageKey = (): string => localStorage.getItem(keyName) ?? ''

/** Exchanges the code in the URL for a session. Returns false if the code is used or expired, or null if the URL has no code. */
export async function signIn(): Promise<boolean | null> {
  const code = /^#code=(\w+)$/.exec(location.hash)?.[1]
  if (!code) return null
  history.replaceState(null, '', location.pathname)
  const response = await fetch('/dashboard/session', { method: 'POST', body: code })
  if (!response.ok) return false
  localStorage.setItem(keyName, await response.text())
  return true
}
