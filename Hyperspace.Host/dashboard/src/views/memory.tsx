import { useState } from 'preact/hooks'
import { useQuery } from '../data'
import { Audience, QueryResult, Card, Confirm, Empty, Peer, When } from '../components'
import { peer } from '../peer'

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
  const [input, setInput] = useState('')
  const [scope, setScope] = useState<'circles' | 'mine' | 'network'>('circles')
  const [query, setQuery] = useState('')
  const notes = useQuery<Note[]>(() => (query ? peer.memory.recall({ query, scope, limit: 30 }) : peer.memory.list({ limit: 30 })), `${scope} ${query}`)
  const self = useQuery(() => peer.node.info()).data?.peerId
  const [deleting, setDeleting] = useState<Note>()
  const close = () => setDeleting(undefined)
  const submit = (event: Event) => {
    event.preventDefault()
    setQuery(input.trim())
  }
  return (
    <Card title={query ? `Results for “${query}”` : 'Recent notes'}>
      <form class="search" role="search" onSubmit={submit}>
        <input type="search" aria-label="Search notes" placeholder="Search notes" value={input} onInput={e => setInput(e.currentTarget.value)} />
        <select aria-label="Search scope" value={scope} onChange={e => setScope(e.currentTarget.value as typeof scope)}>
          <option value="circles">Yours and your circles’</option>
          <option value="mine">Your notes</option>
          <option value="network">Also public notes</option>
        </select>
        <button class="primary">Search</button>
      </form>
      {scope === 'network' && <p class="muted">Trusted peers see hashes of your search terms. Strangers see only short prefixes of those hashes.</p>}
      <QueryResult of={notes}>
        {list =>
          list.length === 0 ? (
            <Empty title={query ? 'No results' : 'No notes yet'}>{query ? 'Try different search terms.' : 'Notes that your agents store are replicated to three peers. You can search their content here.'}</Empty>
          ) : (
            <ul class="notes">
              {list.map(note => (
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
