import { useEffect, useState } from 'preact/hooks'
import type { Circle, Lesson, LessonCheck } from '../../../../sdk/typescript/src/api'
import { Card, Empty, LessonText, Peer, QueryResult, When } from '../components'
import { useQuery } from '../data'
import { number } from '../format'
import { peer } from '../peer'
import { Counts } from './evidence'
import { Lessons } from './lessons'
import { LessonActions, useDialog } from './lessons/actions'
import { Conflicts } from './lessons/conflicts'
import { Explanation, Ratings, Stage } from './lessons/item'
import { Origin, shortId } from './lessons/labels'
import { RunLink, RunList } from './runs'

const pollInterval = 5000

/** Shows the list of lessons, or one lesson (show/ID). */
export function LessonPages({ rest }: { rest: string[] }) {
  const [page, name = ''] = rest
  useEffect(() => void scrollTo(0, 0), [page, name])
  const circles = useQuery(() => peer.circle.list()).data?.filter(circle => circle.role !== 'removed') ?? []
  return page === 'show' ? <LessonPage id={name} circles={circles} /> : <Lessons rest={rest} circles={circles} />
}

function LessonPage({ id, circles }: { id: string; circles: Circle[] }) {
  const query = useQuery(() => peer.lessons.get({ id }), id, pollInterval)
  const [redacted, setRedacted] = useState<string | null>()
  const [dialog, open] = useDialog(saved => {
    setRedacted(saved?.redacted)
    if (saved && saved.id !== id) location.replace(`#/lessons/show/${saved.id}`)
    else query.refresh()
  })
  const link = (other: string) => <dd><a href={`#/lessons/show/${other}`}>Lesson {shortId(other)}</a></dd>
  return (
    <>
      {query.error ? (
        <Card title={`Lesson ${shortId(id)}`} note={<a href="#/lessons">All lessons</a>}>
          <Empty title="The lesson is not available">
            It may have been erased. After a takedown, an admin can restore it from the <a href="#/lessons?status=retired">retired lessons</a>.
          </Empty>
          <details>
            <summary>The peer’s answer</summary>
            <p class="error">{query.error}</p>
          </details>
        </Card>
      ) : (
        <QueryResult of={query}>
          {lesson => (
            <>
              <div class={lesson.check && 'columns wide-left'}>
                <Card title={`Lesson ${shortId(lesson.id)}`} note={<a href="#/lessons">All lessons</a>}>
                  {redacted && <p class="warn" role="status">{redacted}</p>}
                  <ul class="lessons">
                    <li>
                      <div>
                        <p><LessonText of={lesson.text} /></p>
                        <small><Stage of={lesson} />{lesson.evidence && !lesson.check && <Counts of={lesson.evidence} />}</small>
                        <Ratings of={lesson} />
                        <Explanation of={lesson} />
                        <Conflicts of={lesson} open={open} />
                      </div>
                      <LessonActions of={lesson} circles={circles} open={open} />
                    </li>
                  </ul>
                  <dl class="facts lesson-facts">
                    <dt>Task type</dt>
                    <dd>{lesson.taskType}</dd>
                    <dt>Trigger</dt>
                    <dd>{lesson.stops?.replaceAll(/`([^`]+)`/g, '“$1”')}</dd>
                    <dt>Source</dt>
                    <Source of={lesson} />
                    {lesson.rewords && <><dt>Earlier wording</dt>{link(lesson.rewords)}</>}
                    {lesson.replacedBy && <><dt>Replaced by</dt>{link(lesson.replacedBy)}</>}
                  </dl>
                </Card>
                {lesson.check && <Check of={lesson.check} taskType={lesson.taskType} />}
              </div>
              {lesson.generated && lesson.status !== 'hidden' && <RunList key={id} title="Runs that received it, or that it would have changed" filter={{ lesson: lesson.id }} />}
            </>
          )}
        </QueryResult>
      )}
      {dialog}
    </>
  )
}

function Source({ of: lesson }: { of: Lesson }) {
  // A source can also be a report, or a run that its author kept private.
  const runs = useQuery(() => Promise.all((lesson.sources ?? []).map(id => peer.runs.list({ id }))), lesson.id)
  return (
    <>
      <dd>{lesson.reviewer && <span>{lesson.reviewer}, reviewer at </span>}<Peer id={lesson.author} />, <When at={lesson.createdAt} />, {lesson.generated ? 'generated from runs' : <Origin of={lesson.origin} />}</dd>
      {lesson.project && <dd>Learned in {[lesson.project, lesson.location].filter(Boolean).join('/')}</dd>}
      {lesson.source && <dd>Imported from {lesson.source}</dd>}
      {runs.data?.flat().map(run => <dd key={run.runId}>Run: <RunLink of={run} /></dd>)}
    </>
  )
}

const Check = ({ of, taskType }: { of: LessonCheck; taskType: string }) => (
  <Card title="Recent runs" note={<a href={`#/runs/${encodeURIComponent(taskType)}`}>Its playbook</a>}>
    <dl class="figures">
      <div><dt>For</dt><dd>{number(of.for)}</dd></div>
      <div><dt>Against</dt><dd>{number(of.against)}</dd></div>
      <div><dt>Members with runs</dt><dd>{number(of.peers)}</dd></div>
    </dl>
    <p>Each member counts its own runs, so the list below may not have them all. Unless a person approves a lesson, most of its latest nine runs must support it.</p>
  </Card>
)
