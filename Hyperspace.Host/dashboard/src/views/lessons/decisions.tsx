import type { JSX } from 'preact'
import type { ErasedLesson, PendingPage, PendingRecord } from '../../../../../sdk/typescript/src/api'
import { Audience, Card, Peer } from '../../components'
import { count, number } from '../../format'
import { Decisions, type OpenDialog } from './actions'
import { Origin, shortId } from './labels'

const lessonIdLength = 32

// A held lesson is listed under its own ID, and its page has its other actions. Any other record has the ID of its envelope.
function RecordName({ of: { id, kind } }: { of: PendingRecord }): JSX.Element {
  const name = `${kind} ${shortId(id)}`
  return id.length === lessonIdLength ? <a href={`#/lessons/show/${id}`}>{name}</a> : <span>{name}</span>
}

/** The lessons, notes, runs and tools that await an approval. */
export function Pending({ of: { records, total }, open }: { of: PendingPage; open: (dialog: OpenDialog) => void }): JSX.Element {
  return (
    <Card title={`${number(total)} awaiting review`} note={records.length < total && <span class="muted">The first {records.length} are shown.</span>}>
      <ul class="lessons">
        {records.map(record => (
          <li key={record.id}>
            <div>
              <p>{record.text}</p>
              <small>
                <RecordName of={record} /> <Peer id={record.author} /> <Audience of={record.audience} /> <Origin of={record.origin} />
              </small>
            </div>
            <Decisions noun={record.kind} of={record} actions={record.actions ?? []} open={open} />
          </li>
        ))}
      </ul>
    </Card>
  )
}

/** Other members' lessons that a takedown has erased on this peer. */
export function TakenDown({ of, open }: { of: readonly ErasedLesson[]; open: (dialog: OpenDialog) => void }): JSX.Element {
  return (
    <Card title={`${count(of.length, 'erased lesson')} that you can restore`}>
      <ul class="lessons">
        {of.map(({ id, audience, restore }) => (
          <li key={id + audience}>
            <div>
              <p>
                Lesson <code>{shortId(id)}</code> was taken down. Only its author has the text.
              </p>
              <small>
                <Audience of={audience} />
              </small>
            </div>
            <Decisions noun="lesson" of={{ id, text: 'The erased lesson' }} actions={[restore]} open={open} />
          </li>
        ))}
      </ul>
    </Card>
  )
}
