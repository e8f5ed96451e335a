import { signIn } from './auth'

async function tryLink(): Promise<void> {
  const signedIn = await signIn().catch(() => false)
  if (signedIn) location.reload()
  if (signedIn === false) document.getElementById('message')!.textContent = 'This link has expired or was already used. To get a new link, run:'
}

// Pasting a link into this tab changes only the URL fragment. A storage event means that another tab signed in.
addEventListener('hashchange', () => void tryLink())
addEventListener('storage', () => location.reload())
void tryLink()
