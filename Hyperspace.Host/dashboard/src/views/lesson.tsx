import { useEffect } from 'preact/hooks'
import type { Lesson, LessonCheck } from '../../../../sdk/typescript/src/api'
import { Audience, Card, LessonText, Peer, QueryResult, Status, When } from '../components'
import { useQuery } from '../data'
import { number } from '../format'
import { peer } from '../peer'
import { Counts } from './evidence'
import { Lessons, Origin } from './lessons'
import { RunLink, RunList } from './runs'

const pollInterval = 5000

/** Shows the list of lessons, or one lesson (show/ID). */
export function LessonPages({ rest }: { rest: string[] }) {
  const [page, name = ''] = rest
  useEffect(() => void scrollTo(0, 0), [page, name])
  return page === 'show' ? <LessonPage id={name} /> : <Lessons rest={rest} />
}

function LessonPage({ id }: { id: string }) {
  const query = useQuery(() => peer.lessons.get({ id }), id, pollInterval)
  return (
    <QueryResult of={query}>
      {lesson => (
        <>
          <div class={lesson.check && 'columns wide-left'}>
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
            {lesson.check && <Check of={lesson.check} taskType={lesson.taskType} />}
          </div>
          {lesson.generated && <RunList key={id} title="Runs that received it, or that it would have changed" filter={{ lesson: lesson.id }} />}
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
      <div><dt>Members</dt><dd>{number(of.peers)}</dd></div>
    </dl>
    <p>Each member counts its own runs. A lesson needs the support of most of its latest nine.</p>
  </Card>
)
