import { useEffect, useState } from 'preact/hooks'
import type { ErrorTrend, Lesson, LessonCheck, LessonEvent, LessonsEventsParams } from '../../../../sdk/typescript/src/api'
import { Audience, Card, Empty, LessonText, Peer, QueryResult, Status, When } from '../components'
import { useQuery } from '../data'
import { count, day, number } from '../format'
import { peer } from '../peer'
import { Counts } from './evidence'
import { Lessons, Origin } from './lessons'
import { RunLink, RunList } from './runs'

const pollInterval = 5000
const pageSize = 50
const maxEvents = 1000

const occasions: Record<string, string> = {
  opening: 'Delivered at the start',
  prompt: 'Delivered for a prompt',
  action: 'Delivered for an action',
  failure: 'Delivered after a failure',
  request: 'Delivered on request',
  error: 'Error',
}

const results: Record<string, { label: string; tone: string }> = {
  stopped: { label: 'action stopped', tone: 'quiet' },
  changed: { label: 'action changed', tone: 'good' },
  repeated: { label: 'action repeated', tone: 'busy' },
  recurred: { label: 'error met anyway', tone: 'bad' },
}

const verdicts: Record<string, string> = {
  rarer: 'The error became rarer than chance explains. Other changes to the project can also cause that.',
  persists: 'Agents that have the lesson keep meeting the error.',
  inconclusive: 'These sessions show no clear effect. The occurrences that prompted the lesson are not evidence.',
}

/** Shows the list of lessons, one lesson (show/ID), or the events behind a figure (events/FILTER/VALUE). */
export function LessonPages({ rest }: { rest: string[] }) {
  const [page, name = '', value = ''] = rest
  useEffect(() => void scrollTo(0, 0), [page, name])
  if (page === 'show') return <LessonPage id={name} />
  if (page !== 'events') return <Lessons rest={rest} />
  if (name === 'error') return <Events title="Sessions that met this error" filter={{ error: value }} />
  if (name === 'day' && Date.parse(value)) return <Events title={`Deliveries on ${day(value)}`} filter={{ day: value }} />
  if (value === 'stopped') return <Events title="Stopped actions" filter={{ result: value }} />
  if (value === 'recurred') return <Events title="Deliveries that the lesson’s error followed" filter={{ result: value }} />
  return <Events title="Deliveries" filter={{}} />
}

function LessonPage({ id }: { id: string }) {
  const query = useQuery(() => peer.lessons.get({ id }), id, pollInterval)
  return (
    <QueryResult of={query}>
      {lesson => (
        <>
          <div class="columns wide-left">
            <Card title={`Lesson ${lesson.id.slice(0, 8)}`} note={<a href="#/lessons">All lessons</a>}>
              <ul class="lessons">
                <li>
                  <div>
                    <p><LessonText of={lesson.text} /></p>
                    <small><Status of={lesson.status} /><Audience of={lesson.audience} />{lesson.evidence && !lesson.check && <Counts of={lesson.evidence} />}</small>
                  </div>
                </li>
              </ul>
              <dl class="facts">
                <dt>Trigger</dt>
                <dd>{lesson.stops?.replaceAll(/`([^`]+)`/g, '“$1”')}</dd>
                <dt>Source</dt>
                <Source of={lesson} />
                {lesson.explanation && <><dt>Not delivered because</dt><dd>{lesson.explanation}. <a href={`#/lessons/${lesson.status}/${encodeURIComponent(lesson.taskType)}`}>Review it</a></dd></>}
                {lesson.replacedBy && <><dt>Replaced by</dt><dd><a href={`#/lessons/show/${lesson.replacedBy}`}>Lesson {lesson.replacedBy.slice(0, 8)}</a></dd></>}
              </dl>
            </Card>
            {lesson.check ? (
              <Check of={lesson.check} taskType={lesson.taskType} />
            ) : (
              <Card title="Sessions with its error">
                {lesson.trend ? <Trend of={lesson.trend} /> : <Empty title="Nothing to count">No session has met an error that this lesson quotes.</Empty>}
              </Card>
            )}
          </div>
          {lesson.generated && <RunList key={id} title="Runs that received it, or that it would have changed" filter={{ lesson: lesson.id }} />}
          {!lesson.check && <Events title="Deliveries and errors" filter={{ id }} />}
        </>
      )}
    </QueryResult>
  )
}

function Source({ of: lesson }: { of: Lesson }) {
  // A source can also be a report, or a run that its author kept private.
  const runs = useQuery(() => Promise.all((lesson.sources ?? []).map(id => peer.runs.list({ id }))), lesson.id)
  return (
    <>
      <dd><Peer id={lesson.author} />, <When at={lesson.createdAt} />, {lesson.generated ? 'generated from runs' : <Origin of={lesson.origin} />}</dd>
      {lesson.project && <dd>Learned in {[lesson.project, lesson.location].filter(Boolean).join('/')}</dd>}
      {lesson.source && <dd>Imported from {lesson.source}</dd>}
      {runs.data?.flat().map(run => <dd key={run.runId}>Run: <RunLink of={run} /></dd>)}
    </>
  )
}

const Check = ({ of, taskType }: { of: LessonCheck; taskType: string }) => (
  <Card title="Recent runs" note={<a href={`#/runs/${encodeURIComponent(taskType)}`}>Its playbook</a>}>
    <dl class="figures small">
      <div><dt>For</dt><dd>{number(of.for)}</dd></div>
      <div><dt>Against</dt><dd>{number(of.against)}</dd></div>
      <div><dt>Members</dt><dd>{number(of.peers)}</dd></div>
    </dl>
    <p>Each member counts its own runs. A lesson needs the support of most of its latest nine.</p>
  </Card>
)

const Trend = ({ of }: { of: ErrorTrend }) => (
  <>
    <dl class="figures small">
      <div><dt>Before the lesson</dt><dd>{number(of.errorsBefore)} <small>of {count(of.sessionsBefore, 'session')}</small></dd></div>
      <div><dt>After the lesson</dt><dd>{number(of.errorsAfter)} <small>of {count(of.sessionsAfter, 'session')}</small></dd></div>
    </dl>
    <p>{verdicts[of.verdict]}</p>
  </>
)

function Events({ title, filter }: { title: string; filter: LessonsEventsParams }) {
  const [shown, setShown] = useState(pageSize)
  const query = useQuery(() => peer.lessons.events({ ...filter, limit: maxEvents }), JSON.stringify(filter), pollInterval)
  return (
    <Card title={title} note={<small class="muted">Your agents’ latest events. Members share only counts.</small>}>
      <QueryResult of={query}>
        {events =>
          events.length === 0 ? (
            <Empty title="None on this peer" />
          ) : (
            <div class="scroll" tabIndex={0} role="region" aria-label="Events">
              <table class="history stack">
                <thead>
                  <tr><th>Event</th><th>Time</th><th>Project</th><th>Session</th><th>Followed by</th></tr>
                </thead>
                <tbody>{events.slice(0, shown).map((event, i) => <EventRow key={i} event={event} namesLesson={!filter.id} />)}</tbody>
              </table>
            </div>
          )
        }
      </QueryResult>
      {shown < (query.data?.length ?? 0) && <button class="more" onClick={() => setShown(shown + pageSize)}>Show more</button>}
    </Card>
  )
}

function EventRow({ event, namesLesson }: { event: LessonEvent; namesLesson: boolean }) {
  const result = results[event.result ?? '']
  return (
    <tr>
      <td class="text">
        {occasions[event.occasion]}
        {!event.lessonId && <>: <samp>{event.text}</samp></>}
        {event.lessonId && namesLesson && <>: <a href={`#/lessons/show/${event.lessonId}`}><LessonText of={event.text} /></a></>}
      </td>
      <td data-name="Time"><When at={event.at} /></td>
      <td data-name="Project">{event.project || '–'}</td>
      <td data-name="Session"><code title={event.session}>{event.session.slice(-8) || '–'}</code></td>
      <td data-name="Followed by">{result ? <span class={`status ${result.tone}`}>{result.label}</span> : '–'}</td>
    </tr>
  )
}
