import { useState } from 'preact/hooks'
import type { Circle, Lesson, LessonsListParams, LessonTrigger, PendingRecord } from '../../../../sdk/typescript/src/api'
import { Audience, Card, Confirm, Dialog, type DialogProps, Empty, Field, Form, LessonText, Peer, QueryResult, Status, When } from '../components'
import { names, useQuery } from '../data'
import { number, toolName } from '../format'
import { peer } from '../peer'
import { Counts } from './evidence'
import { describeCheck } from './playbook'
import { TriggerFields } from './triggers'

interface Filter {
  query: string
  status: NonNullable<LessonsListParams['status']> | null
  reason: NonNullable<LessonsListParams['reason']> | null
  evidence: NonNullable<LessonsListParams['evidence']> | null
  sort: NonNullable<LessonsListParams['sort']> | null
  audience: string | null
  author: string | null
  taskType: string | null
  project: string | null
  offset: number
}

type Review = { kind: keyof typeof reviews; lesson: Lesson | PendingRecord }
type Change = { kind: 'add'; text?: string } | { kind: 'edit' | 'delete' | 'publish' | 'confirm' | 'replace'; lesson: Lesson } | Review

const reviews = {
  approve: { action: 'Approve', effect: 'All members’ agents will receive it.' },
  takedown: { action: 'Take down', effect: 'It is erased at every member. Its author keeps a private copy.' },
  restore: { action: 'Restore', effect: 'Other members’ votes and failures will no longer retire it.' },
}

const pageSize = 50
const pollInterval = 3000
const noFilter: Filter = { query: '', status: null, reason: null, evidence: null, sort: null, audience: null, author: null, taskType: null, project: null, offset: 0 }

/** The filters that other views link to. */
const presets: Record<string, Partial<Filter>> = { helpful: { evidence: 'helpful', sort: 'useful' }, conflicting: { evidence: 'conflicting' } }

const statuses = { active: 'Active', candidate: 'Candidate', held: 'Held', retired: 'Retired' }

const origins: Record<string, string> = { person: 'written or approved by a person', agent: 'by an agent', web: 'by an agent that read a web page', stranger: 'by an agent that read a stranger’s text' }
const isOutside = (origin = '') => origin === 'web' || origin === 'stranger'
export const Origin = ({ of = 'agent' }: { of: string | undefined }) => <span class={isOutside(of) ? 'status warn' : ''}>{origins[of]}</span>

const shortId = (id: string) => id.slice(0, 8)
const isCircle = (audience: string) => !['private', 'public', 'a former circle'].includes(audience)
const describeAudience = (audience: string) => (isCircle(audience) ? `the circle ${audience}` : audience === 'private' ? 'this peer only' : audience === 'public' ? 'the public' : audience)

async function load({ query, ...filter }: Filter): Promise<{ lessons: Lesson[]; total: number }> {
  if (!query.trim()) return peer.lessons.list({ ...filter, limit: pageSize })
  const lessons = (await peer.learning.recall({ query, kinds: ['lesson'] })).flatMap(item => item.lesson ?? [])
  return { lessons, total: lessons.length }
}

/** The list of lessons: by preset, by status and task type (STATUS/TYPE), or with a draft about an error (add/ERROR). */
export function Lessons({ rest: [preset = '', value] }: { rest: string[] }) {
  const linked = Object.hasOwn(statuses, preset) ? { status: preset as Filter['status'], taskType: value || null } : presets[preset]
  const [filter, setFilter] = useState<Filter>({ ...noFilter, ...linked })
  const [change, setChange] = useState<Change | undefined>(preset === 'add' && value ? { kind: 'add', text: `"${value}": ` } : undefined)
  const [redacted, setRedacted] = useState<string | null>()
  const page = useQuery(() => load(filter), JSON.stringify(filter), pollInterval)
  const pending = useQuery(() => peer.lessons.pending({ limit: 10 }), 0, pollInterval)
  const circles = useQuery(() => peer.circle.list()).data?.filter(circle => circle.role !== 'removed') ?? []
  const self = useQuery(() => peer.node.info()).data?.peerId

  // A search covers all lessons that agents receive, so a search and a filter exclude each other.
  const select = (changed: Partial<Filter>) => setFilter({ ...filter, query: '', offset: 0, ...changed })
  const choice = (label: string, key: keyof Filter, none: string, options: Record<string, string>) => (
    <select aria-label={label} value={filter[key] ?? ''} onChange={e => select({ [key]: e.currentTarget.value || null })}>
      {[['', none], ...Object.entries(options)].map(([value, text]) => <option key={value} value={value}>{text}</option>)}
    </select>
  )
  const canReview = (audience: string) => circles.some(circle => circle.name === audience && circle.role === 'admin')
  const onClose = () => setChange(undefined)
  const onDone = (result?: unknown) => {
    setRedacted((result as Partial<Lesson> | undefined)?.redacted)
    if ((result as Partial<Lesson> | undefined)?.conflicts?.length) setFilter({ ...noFilter, ...presets.conflicting })
    onClose()
    page.refresh()
    pending.refresh()
  }
  return (
    <>
      {!!pending.data?.total && (
        <Card title={`${number(pending.data.total)} awaiting review`}>
          <ul class="lessons">
            {pending.data.records.map(record => (
              <li key={record.id}>
                <div>
                  <p>{record.text}</p>
                  <small>{record.kind} <Peer id={record.author} /> <Audience of={record.audience} /> <Origin of={record.origin} /></small>
                </div>
                <span class="actions">
                  {(['approve', 'takedown'] as const).filter(kind => (kind === 'approve' && isOutside(record.origin)) || (canReview(record.audience) && record.origin !== 'stranger')).map(kind => (
                    <button key={kind} aria-label={`${reviews[kind].action} ${record.kind} ${shortId(record.id)}`} onClick={() => setChange({ kind, lesson: record })}>{reviews[kind].action}</button>
                  ))}
                </span>
              </li>
            ))}
          </ul>
        </Card>
      )}
      <Card
        title={page.data ? `${number(page.data.total)} ${page.data.total === 1 ? 'lesson' : 'lessons'}` : 'Lessons'}
        note={
          <button class="primary" onClick={() => setChange({ kind: 'add' })}>Add a lesson</button>
        }
      >
        <div class="search filters" role="search">
          <input type="search" aria-label="Search lessons" placeholder="Describe a task or paste an error" maxLength={16_384} value={filter.query} onInput={e => setFilter({ ...noFilter, query: e.currentTarget.value })} />
          {choice('Circle', 'audience', 'All circles', { ...Object.fromEntries(circles.map(({ name }) => [name, `Circle ${name}`])), private: 'Private', public: 'Public' })}
          {choice('Author', 'author', 'All authors', names.value)}
          {choice('Evidence', 'evidence', 'Any evidence', { helpful: 'Helpful', failing: 'Failing', unused: 'Not delivered', conflicting: 'Conflicting' })}
          {choice('Status', 'status', 'All statuses', statuses)}
          {choice('Order', 'sort', 'Newest first', { useful: 'Best evidence', failing: 'Worst evidence', shown: 'Most delivered', author: 'By author', audience: 'By circle' })}
          {filter.taskType && <button aria-label={`Clear the task type ${filter.taskType}`} onClick={() => select({ taskType: null })}>#{filter.taskType} ×</button>}
          {filter.reason && <button aria-label={`Clear the reason ${filter.reason}`} onClick={() => select({ reason: null })}>{filter.reason} ×</button>}
          {filter.project && <button aria-label={`Clear the project ${filter.project}`} onClick={() => select({ project: null })}>{filter.project} ×</button>}
        </div>
        {redacted && <p class="warn" role="status">{redacted}</p>}
        <QueryResult of={page}>
          {({ lessons }) =>
            lessons.length > 0 ? (
              <ul class="lessons">
                {lessons.map(lesson => (
                  <LessonItem key={lesson.id} lesson={lesson} isOwn={lesson.author === self && !lesson.generated} canReview={canReview(lesson.audience)} select={select} setChange={setChange} />
                ))}
              </ul>
            ) : JSON.stringify(filter) === JSON.stringify(noFilter) ? (
              <Empty title="No lessons yet">
                Your agents record lessons as they work. Run <code>hyperspace mcp install</code> to connect an agent.
              </Empty>
            ) : (
              <Empty title="No matching lessons" />
            )
          }
        </QueryResult>
        {filter.offset > 0 && <button class="more" onClick={() => select({ offset: filter.offset - pageSize })}>Previous</button>}{' '}
        {!filter.query.trim() && filter.offset + pageSize < (page.data?.total ?? 0) && <button class="more" onClick={() => select({ offset: filter.offset + pageSize })}>Next</button>}
      </Card>
      {change && <ChangeDialog change={change} circles={circles} self={self} onClose={onClose} onDone={onDone} />}
    </>
  )
}

function LessonItem(props: { lesson: Lesson; isOwn: boolean; canReview: boolean; select(changed: Partial<Filter>): void; setChange(change: Change): void }) {
  const { lesson, select } = props
  const action = (kind: Exclude<Change['kind'], 'add'>, label: string) => (
    <button aria-label={`${label} lesson ${shortId(lesson.id)}`} onClick={() => props.setChange({ kind, lesson })}>{label}</button>
  )
  const isWaiting = lesson.check && ['candidate', 'held'].includes(lesson.status)
  return (
    <li>
      <div>
        <p class={lesson.status === 'retired' ? 'muted' : ''}><LessonText of={lesson.text} /></p>
        <small>
          <a href={`#/lessons/show/${lesson.id}`} title="Show this lesson’s trigger and source"><code>{shortId(lesson.id)}</code></a>
          {lesson.reviewer && <span>{lesson.reviewer}, reviewer at </span>}<Peer id={lesson.author} />
          <When at={lesson.createdAt} />
          {lesson.project && <button class="plain" title="Show this project’s lessons" onClick={() => select({ project: lesson.project })}>{lesson.project}</button>}
          {lesson.taskType !== 'general' && <button class="plain" title="Show this task type’s lessons" onClick={() => select({ taskType: lesson.taskType })}>#{lesson.taskType}</button>}
          {lesson.tools.length > 0 && <span title={lesson.tools.join('\n')}>about {lesson.tools.map(toolName).join(', ')}</span>}
          {lesson.generated ? <span>generated from runs</span> : <Origin of={lesson.origin} />}
          {lesson.heldFor && <span class="status warn">held for {describeAudience(lesson.heldFor)}</span>}
          {lesson.audience === 'a former circle' ? <Status of={lesson.audience} /> : <Audience of={lesson.audience} />}
          {lesson.reason === 'awaits-review' && <span class="status warn">awaiting review</span>}
          {lesson.replacedBy && <Status of={`replaced by ${shortId(lesson.replacedBy)}`} />}
          {lesson.reason === 'outvoted' && <span class="status warn">outvoted</span>}
          {lesson.status !== 'active' && <Status of={lesson.status} />}
          {lesson.toolChanged && <span class="status warn">tool changed</span>}
        </small>
        {lesson.check && <small><a href={`#/lessons/show/${lesson.id}`}>{lesson.status === 'candidate' ? 'Show its counts and runs' : describeCheck(lesson.check)}</a></small>}
        {!!lesson.evidence?.shown && <small><Counts of={lesson.evidence} /></small>}
        {lesson.ratings.length > 0 && (
          <small>
            Used by
            {lesson.ratings.map(({ peerId, helpful, wrong }) => (
              <span key={peerId}>
                <Peer id={peerId} />:
                {helpful > 0 && <span class="good"> helped {number(helpful)}×</span>}
                {wrong > 0 && <span class="bad"> wrong {number(wrong)}×</span>}
              </span>
            ))}
          </small>
        )}
        {lesson.explanation && <small>Not delivered because {lesson.explanation}.</small>}
        {!!lesson.conflicts?.length && (
          <div class="question">
            {lesson.conflicts.map(other => <p key={other.id}><b>May contradict:</b> <LessonText of={other.text} /></p>)}
            <span class="actions">{action('replace', lesson.conflicts.length > 1 ? 'Replace the first' : 'Replace it')}{action('confirm', 'Keep both')}</span>
          </div>
        )}
      </div>
      <span class="actions">
        {!lesson.replacedBy && (isOutside(lesson.origin) || lesson.heldFor || isWaiting) && <button onClick={() => props.setChange({ kind: 'approve', lesson: { ...lesson, audience: lesson.heldFor ?? lesson.audience } })}>Approve</button>}
        {props.canReview && !isWaiting && !lesson.heldFor && lesson.reason === 'outvoted' && action('restore', 'Restore')}
        {props.canReview && !props.isOwn && action('takedown', 'Take down')}
        {!lesson.replacedBy && props.isOwn && lesson.audience !== 'public' && action('publish', 'Publish')}
        {!lesson.replacedBy && action('edit', 'Edit')}
        {action('delete', 'Delete')}
      </span>
    </li>
  )
}

function ChangeDialog({ change, circles, self, ...dialog }: DialogProps & { change: Change; circles: Circle[]; self: string | undefined }) {
  if (change.kind === 'add') return <Add {...dialog} draft={change.text ?? ''} circles={circles} />
  const { lesson } = change
  const { id } = lesson
  const audience = describeAudience(lesson.audience)
  const quote = <blockquote>{lesson.text}</blockquote>
  switch (change.kind) {
    case 'edit':
      return <Edit {...dialog} lesson={change.lesson} />
    case 'publish':
      return <Publish {...dialog} lesson={change.lesson} circles={circles} />
    case 'confirm':
      return (
        <Confirm {...dialog} title="Confirm that the lesson is right?" action="Confirm" subject={quote} submit={() => peer.lessons.review({ ids: [id], decision: 'confirm' })}>
          {change.lesson.explanation ? 'Your agents receive the lesson again, even if its error persists.' : 'Agents keep receiving this lesson and the similar ones.'}
        </Confirm>
      )
    case 'replace': {
      const old = change.lesson.conflicts![0]!
      return (
        <Confirm {...dialog} title="Replace the earlier lesson?" action="Replace" subject={<blockquote>{old.text}</blockquote>} submit={() => peer.lessons.add({ text: lesson.text, replaces: old.id, before: change.lesson.before ?? [] })}>
          {`Its audience receives this text instead: ${lesson.text}`}
        </Confirm>
      )
    }
    case 'delete':
      return (
        <Confirm {...dialog} title="Delete the lesson?" action="Delete" danger subject={quote} submit={() => peer.lessons.delete({ id })}>
          {lesson.author !== self || change.lesson.generated ? 'The lesson is hidden on this peer only.' : lesson.audience === 'private' ? 'This cannot be undone.' : `The lesson is retracted from ${audience}.`}
        </Confirm>
      )
    default:
      return (
        <Confirm {...dialog} title={`${reviews[change.kind].action} this text for ${audience}?`} action={reviews[change.kind].action} danger={change.kind === 'takedown'} subject={quote} submit={() => peer.lessons.review({ ids: [id], decision: change.kind })}>
          {reviews[change.kind].effect}
        </Confirm>
      )
  }
}

const TextField = (props: { hint: string; value: string; onInput(value: string): void }) => (
  <Field label="Lesson" hint={props.hint}>
    {id => <textarea id={id} required autofocus rows={4} maxLength={2048} value={props.value} onInput={e => props.onInput(e.currentTarget.value)} />}
  </Field>
)

const AudienceField = (props: { choices: string[]; value: string; onChange(value: string): void }) => (
  <Field label="Audience" hint={props.value === 'public' ? 'Anyone can read a public lesson and its task type, and keep a copy.' : ''}>
    {id => (
      <select id={id} value={props.value} onChange={e => props.onChange(e.currentTarget.value)}>
        {props.choices.map(choice => <option key={choice} value={choice}>{describeAudience(choice).replace('t', 'T')}</option>)}
      </select>
    )}
  </Field>
)

function Add({ circles, draft, onClose, onDone }: DialogProps & { circles: Circle[]; draft: string }) {
  const [text, setText] = useState(draft)
  const [taskType, setTaskType] = useState('')
  const [before, setBefore] = useState<LessonTrigger[]>([])
  const [audience, setAudience] = useState(circles.find(circle => circle.isDefault)?.name ?? 'private')
  return (
    <Dialog title="Add a lesson" onClose={onClose}>
      <Form action="Add" submit={() => peer.lessons.add({ text, taskType: taskType.trim() || null, audience, before })} onDone={onDone} onCancel={onClose}>
        <TextField hint="Name the situation or the error, and the fix." value={text} onInput={setText} />
        <TriggerFields value={before} onChange={setBefore} />
        <Field label="Task type (optional)">{id => <input id={id} autocomplete="off" maxLength={64} value={taskType} onInput={e => setTaskType(e.currentTarget.value)} />}</Field>
        <AudienceField choices={['private', ...circles.map(circle => circle.name)]} value={audience} onChange={setAudience} />
      </Form>
    </Dialog>
  )
}

function Edit({ lesson, onClose, onDone }: DialogProps & { lesson: Lesson }) {
  const [text, setText] = useState(lesson.text)
  const [before, setBefore] = useState<LessonTrigger[] | null>(null)
  const submit = async () => (text !== lesson.text || before) && peer.lessons.add({ text, replaces: lesson.id, audience: lesson.audience, before })
  return (
    <Dialog title="Edit the lesson" onClose={onClose}>
      <Form action={lesson.audience === 'public' ? 'Save and publish' : 'Save'} submit={submit} onDone={onDone} onCancel={onClose}>
        <TextField hint={`The correction replaces the lesson for ${describeAudience(lesson.audience)}.`} value={text} onInput={setText} />
        <TriggerFields value={before ?? lesson.before ?? []} onChange={setBefore} />
      </Form>
    </Dialog>
  )
}

function Publish({ lesson, circles, onClose, onDone }: DialogProps & { lesson: Lesson; circles: Circle[] }) {
  const choices = [...circles.map(circle => circle.name).filter(name => name !== lesson.audience), 'public']
  const [audience, setAudience] = useState(choices[0]!)
  return (
    <Dialog title="Publish the lesson?" onClose={onClose}>
      <Form action="Publish" submit={() => peer.lessons.publish({ id: lesson.id, audience })} onDone={onDone} onCancel={onClose}>
        <blockquote>
          {lesson.text} <small class="muted">{[`#${lesson.taskType}`, ...lesson.tools].join(' ')} {lesson.before && lesson.stops}</small>
        </blockquote>
        <AudienceField choices={choices} value={audience} onChange={setAudience} />
      </Form>
    </Dialog>
  )
}
