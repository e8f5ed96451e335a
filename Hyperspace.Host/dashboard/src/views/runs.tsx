import type { ComponentChildren } from 'preact'
import { useEffect } from 'preact/hooks'
import type { Run, RunsListParams } from '../../../../sdk/typescript/src/api'
import { Audience, Card, Empty, Peer, QueryResult, Status, When } from '../components'
import { useQuery } from '../data'
import { count, number, pretty } from '../format'
import { summarize } from '../json-text'
import { peer } from '../peer'
import { useFilter } from '../route'
import { Playbook, Playbooks } from './playbook'
import { Transcript } from './transcript'

const maxTitleLength = 140
const pageSize = 20
const pollInterval = 5000
const verdicts = { unrated: 'Unrated', disputed: 'Disputed', failed: 'Failed', accepted: 'Accepted' }

/** The runs and the effect of their feedback: for all task types, for one (runs/TYPE), or with one run opened (runs/TYPE/ID). */
export function Runs({ rest: [chosen, id] }: { rest: string[] }) {
  const taskType = chosen || null
  const [verdict] = useFilter('verdict')
  const types = useQuery(() => peer.playbook.status({ playbooks: false, taskTypes: { trustedOnly: true, limit: 100 } }), 0, 30_000).data?.taskTypes ?? []
  const query = useQuery(() => peer.playbook.status({ taskType }), taskType, pollInterval)
  useEffect(() => void scrollTo(0, 0), [id])
  const choice = (
    <select aria-label="Task type" value={taskType ?? ''} onChange={e => (location.hash = `#/runs/${encodeURIComponent(e.currentTarget.value)}${verdict && `?verdict=${encodeURIComponent(verdict)}`}`)}>
      {[...new Set(['', ...types.map(type => type.taskType), taskType ?? ''])].map(type => <option key={type} value={type}>{type || 'All task types'}</option>)}
    </select>
  )
  return (
    <>
      {id && <RunDetails id={id} />}
      <QueryResult of={query}>{({ playbooks: all }) => (all.length === 1 ? <Playbook of={all[0]!} refresh={query.refresh} /> : <Playbooks of={all} />)}</QueryResult>
      <RunList key={taskType} title={taskType ? `Runs of ${taskType}` : 'Latest runs'} filter={{ taskType }} controls={choice} />
    </>
  )
}

/** A link to a run, named by its task. */
export function RunLink({ of: run }: { of: Run }) {
  const task = run.input == null ? 'Run without a task description' : summarize(pretty(run.input))
  return <a class="run-link" href={`#/runs/${encodeURIComponent(run.taskType)}/${run.runId}`}>{task.length > maxTitleLength ? `${task.slice(0, maxTitleLength)}…` : task}</a>
}

const Verdict = ({ of: run }: { of: Run }) =>
  run.verdict === 'disputed' ? <span class="status warn">reviewers disagree</span> : <Status of={run.verdict} />

const Author = ({ of: run }: { of: Run }) => <><Peer id={run.peerId} />{!run.trusted && <> <span class="status warn">stranger</span></>}</>

/** Runs, for a reviewer. They hold end users' words, so they are rendered only as text. */
export function RunList({ title, filter, controls }: { title: string; filter: Pick<RunsListParams, 'taskType' | 'lesson'>; controls?: ComponentChildren }) {
  const [chosen, setVerdict] = useFilter('verdict')
  const [pageText, setPage] = useFilter('page', '1')
  const verdict = Object.hasOwn(verdicts, chosen) ? (chosen as keyof typeof verdicts) : null
  const page = Math.max(1, Number.parseInt(pageText) || 1)
  const offset = (page - 1) * pageSize

  // The extra run reveals whether there is a next page.
  const params = { ...filter, verdict, offset, limit: pageSize + 1 }
  const query = useQuery(() => peer.runs.list(params), JSON.stringify(params), pollInterval)
  const choice = (
    <select aria-label="Verdict" value={verdict ?? ''} onChange={e => (setVerdict(e.currentTarget.value), setPage('1'))}>
      <option value="">All verdicts</option>
      {Object.entries(verdicts).map(([value, label]) => <option key={value} value={value}>{label}</option>)}
    </select>
  )
  return (
    <Card title={title} note={<div class="choices">{controls}{choice}</div>}>
      <QueryResult of={query}>
        {runs =>
          runs.length === 0 ? (
            <Empty title={`No ${page > 1 ? 'more ' : ''}${verdict ?? ''} runs`}>This peer’s runs and those that your circle shares appear here for 30 days.</Empty>
          ) : (
            <ul class="lessons runs">
              {runs.slice(0, pageSize).map(run => (
                <li key={run.runId}>
                  <div>
                    <p><RunLink of={run} /></p>
                    {run.output != null && <p><b>Answer:</b> {summarize(pretty(run.output))}</p>}
                    <Corrections of={run} />
                    <small>
                      <Verdict of={run} />
                      <When at={run.recordedAt} />
                      <a href={`#/runs/${encodeURIComponent(run.taskType)}`}>#{run.taskType}</a>
                      {run.steps.length > 0 && <span>{count(run.steps.length, 'step')}</span>}
                      <span>{!run.exposure ? <Author of={run} /> : run.exposure.heldOut ? 'held out' : `received ${count(run.exposure.lessons.length, 'lesson')}`}</span>
                    </small>
                  </div>
                  <Rate of={run} />
                </li>
              ))}
            </ul>
          )
        }
      </QueryResult>
      {offset > 0 && <button class="more" onClick={() => setPage(`${page - 1}`)}>Previous</button>}{' '}
      {(query.data?.length ?? 0) > pageSize && <button class="more" onClick={() => setPage(`${page + 1}`)}>Next</button>}
    </Card>
  )
}

const Rate = ({ of: run }: { of: Run }) => (
  <button aria-label={`Rate run ${run.runId!.slice(0, 8)}`} onClick={() => (location.hash = `#/review?type=${encodeURIComponent(run.taskType)}&run=${run.runId}`)}>Rate</button>
)

function RunDetails({ id }: { id: string }) {
  const query = useQuery(() => peer.runs.list({ id }), id, pollInterval)
  return (
    <Card title={`Run ${id.slice(0, 8)}`} note={query.data?.[0] && <Audience of={query.data[0].sharedWith} />}>
      <QueryResult of={query}>
        {([run]) =>
          !run ? (
            <Empty title="No run has this ID">It may have expired or been erased, or be on another peer.</Empty>
          ) : (
            <>
              <p><Verdict of={run} /> Recorded by <Author of={run} />, <When at={run.recordedAt} /></p>
              <Transcript of={run} input={pretty(run.input ?? '–')} />
              <p class="run"><b>Answer:</b> {pretty(run.output ?? '–')}</p>
              <Corrections of={run} />
              <Rate of={run} />
            </>
          )
        }
      </QueryResult>
    </Card>
  )
}

/** A run's corrections, and in a disagreement each reviewer's rating. */
function Corrections({ of: run }: { of: Run }) {
  const shown = run.feedback?.filter(item => item.correction || (run.verdict === 'disputed' && item.by === 'reviewer' && item.reward !== 0.5)) ?? []
  const describe = (reward: number) => ({ 0: 'wrong', 1: 'accepted' })[reward] ?? `reward ${number(reward)}`
  return shown.map(({ link, by, correction, reward }, i) => (
    <p key={i} class="run"><b>{correction ? 'Correction' : 'Rating'} by {link ?? `a ${by}`}:</b> {correction ?? describe(reward)}</p>
  ))
}
