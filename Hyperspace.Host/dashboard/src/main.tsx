import { signal } from '@preact/signals'
import { render } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { useQuery, watch } from './data'
import { isReviewPage, keyName, signIn } from './auth'
import { connect, connection, generation, peer } from './peer'
import { isOtherLink, link } from './review-link'
import { segments } from './route'
import { Circles } from './views/circles'
import { Health } from './views/health'
import { LessonPages } from './views/lesson'
import { Memory } from './views/memory'
import { Network } from './views/network'
import { Overview } from './views/overview'
import { Review } from './views/review'
import { Runs } from './views/runs'
import { Sessions } from './views/sessions'
import { Shared } from './views/shared'
import { Skills } from './views/skills'
import { Tasks } from './views/tasks'
import { Tools } from './views/tools'
import { Wallet } from './views/wallet'

const groups = {
  '': [
    { name: '', title: 'Overview', icon: 'M3.5 3.5h5v5h-5zM11.5 3.5h5v5h-5zM3.5 11.5h5v5h-5zM11.5 11.5h5v5h-5z', View: Overview },
    { name: 'health', title: 'Health', icon: 'M2.5 10.5h4l2-5 3 9 2-4h4', View: Health },
  ],
  Peers: [
    { name: 'network', title: 'Network', icon: 'M3 10a7 7 0 1 0 14 0 7 7 0 0 0-14 0M10 10 5.5 6M10 10l5-2M10 10l2 5.5', View: Network },
    { name: 'tools', title: 'Tools', icon: 'M4 6.5h12M4 10h12M4 13.5h7', View: Tools },
    { name: 'circles', title: 'Circles', icon: 'M2.5 10a5 5 0 1 0 10 0 5 5 0 0 0-10 0M7.5 10a5 5 0 1 0 10 0 5 5 0 0 0-10 0', View: Circles },
    { name: 'shared', title: 'Shared', icon: 'M10 12.5v-9M6.5 7 10 3.5 13.5 7M4 11v5h12v-5', View: Shared },
  ],
  Work: [
    { name: 'tasks', title: 'Tasks', icon: 'M5 4v12M5 7h5M5 13h5M12 5h4v4h-4zM12 11h4v4h-4z', View: Tasks },
    { name: 'sessions', title: 'Sessions', icon: 'M3.5 5.5h13v9h-13zM3.5 8.5h13M6.5 12h3', View: Sessions },
  ],
  Money: [
    { name: 'wallet', title: 'Wallet', icon: 'M3.5 6.5h13v9h-13zM3.5 6.5l10-3v3M13 11h1', View: Wallet },
  ],
  Learning: [
    { name: 'lessons', title: 'Lessons', icon: 'M4 4.5h5a1 1 0 0 1 1 1v10a1 1 0 0 0-1-1H4zM16 4.5h-5a1 1 0 0 0-1 1v10a1 1 0 0 1 1-1h5z', View: LessonPages },
    { name: 'runs', title: 'Runs', icon: 'M6 4.5v11l9-5.5z', View: Runs },
    { name: 'review', title: 'Review', icon: 'M4 10.5l4 4 8-9', View: Review },
    { name: 'skills', title: 'Skills', icon: 'M3 5.5h5l1.5 2H17v8H3zM7.5 11.5l2 2 3-3.5', View: Skills },
    { name: 'memory', title: 'Memory', icon: 'M9 4a5 5 0 1 0 0 10A5 5 0 0 0 9 4M12.7 12.7 16.5 16.5', View: Memory },
  ],
}
const views = Object.values(groups).flat()

const isLinkInvalid = signal(false)
addEventListener('hashchange', async () => {
  // The user may have pasted a new sign-in link into this tab.
  if (isReviewPage ? isOtherLink() : await tryLink()) location.reload()
})

async function tryLink(): Promise<boolean> {
  const signedIn = await signIn().catch(() => false)
  isLinkInvalid.value = signedIn === false
  return signedIn === true
}

function Locked() {
  return (
    <main class="locked">
      <h1>Sign in to the dashboard</h1>
      {generation.value > 0 && <p>Your session has ended, because the peer restarted or 12 hours have passed.</p>}
      <p role="status">{isLinkInvalid.value ? 'This link has expired or was already used. To get a new link, run:' : 'To sign in, run this command on the peer’s machine:'}</p>
      <pre><code>hyperspace dashboard</code></pre>
      <p class="muted">The command opens the dashboard with a one-time sign-in link. This tab then continues where it was, with any unsaved review.</p>
    </main>
  )
}

const Page = () => (connection.value === 'ended' ? <Locked /> : <App />)

const LinkProblem = ({ title, children }: { title: string; children: string }) => (
  <main class="locked">
    <h1>{title}</h1>
    <p role="status">{children}</p>
  </main>
)

function ReviewPage() {
  if (!link) return <LinkProblem title="Open your review link">Open the whole link that you received once in this browser. After that, a bookmark of the page works.</LinkProblem>
  if (connection.value === 'ended') {
    return <LinkProblem title="This link is not valid">Open the whole link that you received. If it has expired or was revoked, ask its sender for a new one.</LinkProblem>
  }
  return (
    <main class="alone">
      <h1>Review</h1>
      <Review />
    </main>
  )
}

function App() {
  const [name = '', ...rest] = segments.value
  const view = views.find(v => v.name === name) ?? views[0]!
  const info = useQuery(() => peer.node.info())
  const main = useRef<HTMLElement>(null)
  const isFirst = useRef(true)
  useEffect(() => {
    document.title = `${view.title} · Hyperspace`

    // Move focus to the new view for screen readers, as a page load would.
    if (!isFirst.current) main.current!.focus({ preventScroll: true })
    isFirst.current = false
    scrollTo(0, 0)
    document.querySelector('nav [aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'center' })
  }, [view])
  return (
    <>
      <a class="skip" href="#main" onClick={event => (event.preventDefault(), main.current!.focus())}>
        Skip to content
      </a>
      <aside>
        <div class="brand">
          <svg viewBox="0 0 32 32" width="26" height="26" aria-hidden="true">
            <rect width="32" height="32" rx="8" class="mark" />
            <path d="M16 16 8.5 9M16 16l8.5-5M16 16l5.5 9M16 16l-8 6" stroke="#fff" stroke-width="1.6" stroke-opacity=".75" />
            <path d="M16 12.4a3.6 3.6 0 1 0 .01 0M8.5 6.9a2.1 2.1 0 1 0 .01 0M24.5 8.9a2.1 2.1 0 1 0 .01 0M21.5 22.9a2.1 2.1 0 1 0 .01 0M8 19.9a2.1 2.1 0 1 0 .01 0" fill="#fff" />
          </svg>
          <div>
            <strong>Hyperspace</strong>
            <code title={info.data?.peerId}>{info.data ? info.data.displayName : ' '}</code>
          </div>
        </div>
        <nav aria-label="Views">
          {Object.entries(groups).map(([group, members]) => (
            <div key={group} role="group" aria-label={group || undefined}>
              {group && <small aria-hidden="true">{group}</small>}
              {members.map(v => (
                <a key={v.name} href={`#/${v.name}`} aria-current={v === view ? 'page' : undefined}>
                  <svg viewBox="0 0 20 20" width="20" height="20" aria-hidden="true">
                    <path d={v.icon} />
                  </svg>
                  {v.title}
                </a>
              ))}
            </div>
          ))}
        </nav>
      </aside>
      <main ref={main} tabIndex={-1} id="main">
        {connection.value === 'lost' && <p class="banner" role="alert">The peer is not responding and may be restarting. Reconnecting automatically…</p>}
        <h1>{view.title}</h1>
        <view.View key={view.name} rest={rest} />
      </main>
    </>
  )
}

if (!isReviewPage) {
  await tryLink()
  await connect()
  watch()
}

// Signing in from another tab stores a new token.
addEventListener('storage', event => event.key === keyName && connection.value === 'ended' && location.reload())

const app = document.getElementById('app')!
app.textContent = ''
render(isReviewPage ? <ReviewPage /> : <Page />, app)
