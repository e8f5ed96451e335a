import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Run, RunsListParams, TurnCalls } from '../../../../sdk/typescript/src/api'
import { Audience, Card, Empty, Peer, QueryResult, Status, When } from '../components'
import { useQuery } from '../data'
import { count, duration, pretty, toolName } from '../format'
import { peer } from '../peer'
import { Playbook, Playbooks } from './playbook'

const maxTitleLength = 140
const pageSize = 20
const pollInterval = 5000

/** The runs and the effect of their feedback: for all task types, for one (runs/TYPE), or with one run opened (runs/TYPE/ID). */
export function Runs({ rest: [chosen, id] }: { rest: string[] }) {
  const taskType = chosen || null
  const types = useQuery(() => peer.playbook.status({ playbooks: false, taskTypes: { trustedOnly: true, limit: 100 } }), 0, 30_000).data?.taskTypes ?? []
  const query = useQuery(() => peer.playbook.status({ taskType }), taskType, pollInterval)
  useEffect(() => void scrollTo(0, 0), [id])
  const choice = (
    <select aria-label="Task type" value={taskType ?? ''} onChange={e => (location.hash = `#/runs/${encodeURIComponent(e.currentTarget.value)}`)}>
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
  const task = run.input == null ? 'Run without a task description' : pretty(run.input)
  return <a href={`#/runs/${encodeURIComponent(run.taskType)}/${run.runId}`}>{task.length > maxTitleLength ? `${task.slice(0, maxTitleLength)}…` : task}</a>
}

const Author = ({ of: run }: { of: Run }) => <><Peer id={run.peerId} /> {!run.trusted && <span class="status warn">stranger</span>}</>

/** Runs, for a reviewer. They hold end users' words, so they are rendered only as text. */
export function RunList({ title, filter, controls }: { title: string; filter: Pick<RunsListParams, 'taskType' | 'lesson'>; controls?: ComponentChildren }) {
  const [verdict, setVerdict] = useState<RunsListParams['verdict']>(null)
  const [offset, setOffset] = useState(0)

  // The extra run reveals whether there is a next page.
  const params = { ...filter, verdict, offset, limit: pageSize + 1 }
  const query = useQuery(() => peer.runs.list(params), JSON.stringify(params), pollInterval)
  const choice = (
    <select aria-label="Verdict" value={verdict ?? ''} onChange={e => (setVerdict((e.currentTarget.value || null) as typeof verdict), setOffset(0))}>
      <option value="">All verdicts</option>
      <option value="unrated">Unrated</option>
      <option value="failed">Failed</option>
      <option value="accepted">Accepted</option>
    </select>
  )
  return (
    <Card title={title} note={<div class="choices">{controls}{choice}</div>}>
      <QueryResult of={query}>
        {runs =>
          runs.length === 0 ? (
            <Empty title="No runs">This peer’s runs and those that your circle shares appear here for 30 days.</Empty>
          ) : (
            <ul class="lessons runs">
              {runs.slice(0, pageSize).map(run => (
                <li key={run.runId}>
                  <div>
                    <p><RunLink of={run} /></p>
                    {run.output != null && <p><b>Answer:</b> {pretty(run.output)}</p>}
                    <Corrections of={run} />
                    <small>
                      <Status of={run.verdict} />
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
      {offset > 0 && <button class="more" onClick={() => setOffset(offset - pageSize)}>Previous</button>}{' '}
      {(query.data?.length ?? 0) > pageSize && <button class="more" onClick={() => setOffset(offset + pageSize)}>Next</button>}
    </Card>
  )
}

const Rate = ({ of: run }: { of: Run }) => (
  <button aria-label={`Rate run ${run.runId!.slice(0, 8)}`} onClick={() => (location.hash = `#/review/${encodeURIComponent(run.taskType)}/${run.runId}`)}>Rate</button>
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
              <p><Status of={run.verdict} /> Recorded by <Author of={run} />, <When at={run.recordedAt} /></p>
              <Transcript of={run} />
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

const Corrections = ({ of: run }: { of: Run }) => <>{run.feedback?.map((item, i) => item.correction && <p key={i}><b>Correction by {item.link ?? `a ${item.by}`}:</b> {item.correction}</p>)}</>

/** A run up to its answer: the conversation, and then the calls. */
export const Transcript = ({ of: run, earlier = [], isOpen = false }: { of: Run; earlier?: TurnCalls[]; isOpen?: boolean }) => (
  <>
    <dl class="facts run">
      {(run.turns ?? [{ role: 'user', text: pretty(run.input ?? '–') }]).map((turn, i) => (
        <div key={i} class={turn.role === 'user' ? 'turn' : 'turn agent'}>
          <dt>{turn.role === 'user' ? 'User' : 'Agent'}</dt>
          <dd><blockquote tabIndex={0}>{turn.text}</blockquote></dd>
          {earlier.map(calls => calls.turn === i && <dd key={i}><Calls of={calls.steps} isOpen={false} /></dd>)}
        </div>
      ))}
    </dl>
    <Calls of={run.steps} isOpen={isOpen} />
  </>
)

const Calls = ({ of: steps, isOpen }: { of: Run['steps']; isOpen: boolean }) => (
  <ol class="trace">
    {steps.map((step, i) => (
      <li key={i} class={step.ok ? '' : 'failed'}>
        <details open={isOpen || !step.ok}>
          <summary><b>{toolName(step.name)}</b>{step.durationMs > 0 && <span class="muted">{duration(step.durationMs)}</span>}</summary>
          {step.thought && <p class="muted">{step.thought}</p>}
          {step.input != null && <pre tabIndex={0}>{pretty(step.input)}</pre>}
          {step.error && <p class="error">{step.error}</p>}
          {step.output != null && <pre tabIndex={0}>{pretty(step.output)}</pre>}
        </details>
      </li>
    ))}
  </ol>
)
