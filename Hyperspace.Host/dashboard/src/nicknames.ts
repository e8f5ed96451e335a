// A stranger publishes no name, so the user can give it one. Nicknames stay in this browser.

const key = 'hyperspace-nicknames'

/** Returns the nicknames by peer ID. */
export const loadNicknames = (): Record<string, string> => JSON.parse(localStorage.getItem(key) ?? '{}')

/** Sets a peer's nickname. An empty name removes it. */
export function saveNickname(peerId: string, name: string): void {
  localStorage.setItem(key, JSON.stringify({ ...loadNicknames(), [peerId]: name.trim() || undefined }))
}
