import { useEffect, useState } from 'preact/hooks'
import { useQuery } from '../data'
import { Audience, QueryResult, Card, Confirm, Empty, Peer, When } from '../components'
import { peer } from '../peer'
import { useFilter } from '../route'

const pageSize = 30
const scopes = ['circles', 'mine', 'network'] as const

interface Note {
  id: string
  content: string
  author: string
  at: string
  audience: string
  trusted?: boolean
  key?: string | null
}

export function Memory() {
  const [query, setQuery] = useFilter('query')
  const [chosen, setScope] = useFilter('scope', 'circles')
  const [before, setBefore] = useFilter('before')
  const scope = scopes.find(known => known === chosen) ?? 'circles'
  const [input, setInput] = useState(query)
  useEffect(() => setInput(query), [query])

  // The extra note reveals whether there are more.
  const limit = pageSize + 1
  const load = () => (query ? peer.memory.recall({ query, scope, limit }) : peer.memory.list({ mine: scope === 'mine', before: before || null, limit }))
  const notes = useQuery<Note[]>(load, JSON.stringify([scope, query, before]))
  const last = (notes.data?.length ?? 0) > pageSize ? notes.data?.[pageSize - 1] : undefined
  const self = useQuery(() => peer.node.info()).data?.peerId
  const [deleting, setDeleting] = useState<Note>()
  const close = () => setDeleting(undefined)
  const submit = (event: Event) => {
    event.preventDefault()
    setQuery(input.trim())
    setBefore('')
    notes.refresh()
  }
  return (
    <Card title={query ? `Results for “${query}”` : 'Recent notes'}>
      <form class="search" role="search" onSubmit={submit}>
        <input type="search" aria-label="Search notes" placeholder="Search notes" value={input} onInput={e => setInput(e.currentTarget.value)} />
        <select aria-label="Search scope" value={scope} onChange={e => (setScope(e.currentTarget.value), setBefore(''))}>
          <option value="circles">Yours and your circles’</option>
          <option value="mine">Your notes</option>
          <option value="network">Also public notes</option>
        </select>
        <button class="primary">Search</button>
      </form>
      {scope === 'network' && <p class="muted">Only a search finds public notes. Trusted peers see hashes of your search terms. Strangers see only short prefixes of those hashes.</p>}
      <QueryResult of={notes}>
        {list =>
          list.length === 0 ? (
            <Empty title={query ? 'No results' : 'No notes yet'}>{query ? 'Try different search terms.' : 'The notes that your agents store appear here.'}</Empty>
          ) : (
            <ul class="notes">
              {list.slice(0, pageSize).map(note => (
                <li key={note.id}>
                  <div>
                    <p>{note.content}</p>
                    <small>
                      <Audience of={note.audience} />
                      {note.trusted === false && <span class="status warn">stranger</span>}
                      {note.key && <code>{note.key}</code>}
                      <Peer id={note.author} />
                      <When at={note.at} />
                    </small>
                  </div>
                  {note.author === self && (
                    <button aria-label={`Delete note: ${note.content.slice(0, 40)}`} onClick={() => setDeleting(note)}>
                      Delete
                    </button>
                  )}
                </li>
              ))}
            </ul>
          )
        }
      </QueryResult>
      {query && last && <p class="muted">These are the best {pageSize} matches. Add a word to narrow the search.</p>}
      {!query && (before || last) && (
        <p class="lesson-actions lesson-pages">
          {before && <button onClick={() => setBefore('')}>Newest</button>}
          {last && <button onClick={() => setBefore(last.id)}>Older</button>}
        </p>
      )}
      {deleting && (
        <Confirm
          title="Delete this note?"
          action="Delete"
          danger
          subject={<blockquote>{deleting.content}</blockquote>}
          submit={() => peer.memory.forget({ id: deleting.id })}
          onClose={close}
          onDone={() => (close(), notes.refresh())}
        >
          The note is erased from this peer and from the peers that store copies. This cannot be undone.
        </Confirm>
      )}
    </Card>
  )
}
