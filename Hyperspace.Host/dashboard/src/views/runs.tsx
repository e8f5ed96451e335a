import { useEffect } from 'preact/hooks'
import type { Run } from '../../../../sdk/typescript/src/api'
import { Audience, Card, Empty, Peer, QueryResult, When } from '../components'
import { useQuery } from '../data'
import { duration, number, pretty, toolName } from '../format'
import { peer } from '../peer'

const maxRuns = 100
const maxTitleLength = 140

/** The recorded runs of a task type (runs/TYPE), and the steps of one run (runs/TYPE/ID). */
export function Runs({ rest: [chosen, id] }: { rest: string[] }) {
  const types = useQuery(() => peer.playbook.status({ playbooks: false, taskTypes: { trustedOnly: true } }), 0, 10_000).data?.taskTypes.map(type => type.taskType) ?? []
  const taskType = chosen || types[0] || 'general'
  const runs = useQuery(() => peer.selfImproving.query({ taskType, limit: maxRuns }), taskType, 10_000)
  useEffect(() => void scrollTo(0, 0), [id])
  const choice = (
    <select aria-label="Task type" value={taskType} onChange={e => (location.hash = `#/runs/${encodeURIComponent(e.currentTarget.value)}`)}>
      {[...new Set([...types, taskType])].map(type => <option key={type}>{type}</option>)}
    </select>
  )
  return (
    <>
      {id && <RunDetails taskType={taskType} id={id} />}
      <Card title={runs.data?.length === maxRuns ? `The ${maxRuns} best runs` : 'Recorded runs'} note={<span>{choice}</span>}>
        <QueryResult of={runs}>
          {list => (list.length > 0 ? <RunTable runs={list} selected={id} /> : <Empty title="No runs of this task type">The runs that your agents and your circles record appear here.</Empty>)}
        </QueryResult>
      </Card>
    </>
  )
}

/** A link to a run, named by its task. */
export function RunLink({ of: run }: { of: Run }) {
  const task = run.input == null ? 'Run without a task description' : pretty(run.input)
  return <a href={`#/runs/${encodeURIComponent(run.taskType)}/${run.trajectoryId}`}>{task.length > maxTitleLength ? `${task.slice(0, maxTitleLength)}…` : task}</a>
}

const Author = ({ of: run }: { of: Run }) => <><Peer id={run.peerId} /> {!run.trusted && <span class="status warn">stranger</span>}</>

const RunTable = ({ runs, selected }: { runs: Run[]; selected: string | undefined }) => (
  <div class="scroll" tabIndex={0} role="region" aria-label="Runs">
    <table class="history stack">
      <thead>
        <tr><th>Task</th><th>Recorded</th><th>Author</th><th class="number">Steps</th><th class="number">Failed</th><th class="number">Reward</th></tr>
      </thead>
      <tbody>
        {[...runs].sort((a, b) => Date.parse(b.recordedAt) - Date.parse(a.recordedAt)).map(run => (
          <tr key={run.trajectoryId} class={run.trajectoryId === selected ? 'selected' : ''}>
            <td class="text"><RunLink of={run} /></td>
            <td data-name="Recorded"><When at={run.recordedAt} /></td>
            <td data-name="Author"><Author of={run} /></td>
            <td class="number" data-name="Steps">{number(run.steps.length)}</td>
            <td class="number" data-name="Failed">{number(run.steps.filter(step => !step.ok).length)}</td>
            <td class="number" data-name="Reward">{run.reward.toFixed(2)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  </div>
)

function RunDetails({ taskType, id }: { taskType: string; id: string }) {
  const query = useQuery(() => peer.selfImproving.get({ taskType, trajectoryId: id }), id)
  return (
    <Card title={`Run ${id.slice(0, 8)}`} note={query.data && <Audience of={query.data.sharedWith} />}>
      <QueryResult of={query}>
        {run => (
          <>
            <dl class="facts">
              {run.input != null && <><dt>Task</dt><dd>{pretty(run.input)}</dd></>}
              {run.output != null && <><dt>Result</dt><dd>{pretty(run.output)}</dd></>}
              <dt>Recorded by</dt>
              <dd><Author of={run} /> <When at={run.recordedAt} />, with a reward of {run.reward.toFixed(2)}</dd>
            </dl>
            <ol class="trace">
              {run.steps.map((step, i) => (
                <li key={i} class={step.ok ? '' : 'failed'}>
                  <details open={!step.ok}>
                    <summary><b>{toolName(step.name)}</b>{step.durationMs > 0 && <span class="muted">{duration(step.durationMs)}</span>}</summary>
                    {step.thought && <p class="muted">{step.thought}</p>}
                    {step.input != null && <pre>{pretty(step.input)}</pre>}
                    {step.error && <p class="error">{step.error}</p>}
                    {step.output != null && <pre>{pretty(step.output)}</pre>}
                  </details>
                </li>
              ))}
            </ol>
            {run.full === false && <p class="muted">This copy is shortened. For all of it, run <code>hyperspace runs show {taskType} {id} --full</code>.</p>}
          </>
        )}
      </QueryResult>
    </Card>
  )
}
