import { useState } from 'preact/hooks'
import type { MiddlewareRun, RunsListParams } from '../../../../sdk/typescript/src/api'
import { Card, Dialog, type DialogProps, Empty, Field, Form, QueryResult, Status, When } from '../components'
import { useQuery } from '../data'
import { count, toolName } from '../format'
import { peer } from '../peer'
import { Playbook, Playbooks } from './playbook'

const pageSize = 20
const pollInterval = 5000

/** The effect of lessons from feedback and the runs to rate, for all task types or for one (feedback/TYPE). */
export function Feedback({ rest: [chosen] }: { rest: string[] }) {
  const taskType = chosen || null
  const query = useQuery(() => peer.playbook.status({ taskType }), taskType, pollInterval)
  return (
    <>
      <QueryResult of={query}>{({ playbooks: all }) => (all.length === 1 ? <Playbook of={all[0]!} refresh={query.refresh} /> : <Playbooks of={all} />)}</QueryResult>
      <AgentRuns key={taskType} title={taskType ? `Runs of ${taskType}` : 'Your agents’ runs'} filter={{ taskType }} />
    </>
  )
}

/** This peer's runs, for a reviewer. They hold end users' words, so they are rendered only as text. */
export function AgentRuns({ title, filter }: { title: string; filter: Pick<RunsListParams, 'taskType' | 'lesson'> }) {
  const [verdict, setVerdict] = useState<RunsListParams['verdict']>(null)
  const [offset, setOffset] = useState(0)
  const [rated, setRated] = useState<MiddlewareRun>()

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
    <Card title={title} note={<span>{choice}</span>}>
      <QueryResult of={query}>
        {runs =>
          runs.length === 0 ? (
            <Empty title="None on this peer">A run stays on the peer whose agent made it, for 30 days.</Empty>
          ) : (
            <ul class="lessons runs">
              {runs.slice(0, pageSize).map(run => (
                <li key={run.runId}>
                  <div>
                    <p>{run.task || 'Run without a task description'}</p>
                    {run.answer && <p><b>Answer:</b> {run.answer}</p>}
                    {run.feedback.map((item, i) => item.correction && <p key={i}><b>Correction by a {item.by}:</b> {item.correction}</p>)}
                    <small>
                      <Status of={run.verdict} />
                      <When at={run.recordedAt} />
                      <a href={`#/feedback/${encodeURIComponent(run.taskType)}`}>#{run.taskType}</a>
                      {run.calls.length > 0 && <span>{count(run.calls.length, 'call')}</span>}
                      <span>{run.exposure.heldOut ? 'held out' : `received ${count(run.exposure.lessons.length, 'lesson')}`}</span>
                    </small>
                  </div>
                  <button aria-label={`Rate run ${run.runId.slice(0, 8)}`} onClick={() => setRated(run)}>Rate</button>
                </li>
              ))}
            </ul>
          )
        }
      </QueryResult>
      {offset > 0 && <button class="more" onClick={() => setOffset(offset - pageSize)}>Previous</button>}{' '}
      {(query.data?.length ?? 0) > pageSize && <button class="more" onClick={() => setOffset(offset + pageSize)}>Next</button>}
      {rated && <Rate run={rated} onClose={() => setRated(undefined)} onDone={() => (setRated(undefined), query.refresh())} />}
    </Card>
  )
}

function Rate({ run, onClose, onDone }: DialogProps & { run: MiddlewareRun }) {
  const [verdict, setVerdict] = useState(run.verdict === 'unrated' ? '' : run.verdict)

  // Never an end user's correction, which would gain a reviewer's trust with one click.
  const [correction, setCorrection] = useState(run.feedback.find(item => item.by === 'reviewer')?.correction ?? '')
  const isFailed = verdict === 'failed'
  const submit = () => peer.learning.feedback({ runId: run.runId, by: 'reviewer', reward: !isFailed, correction: (isFailed && correction.trim()) || null })
  return (
    <Dialog title="Rate the run" onClose={onClose}>
      <Form action="Save" submit={submit} onDone={onDone} onCancel={onClose}>
        <dl class="facts run">
          <dt>Task</dt>
          <dd><blockquote tabIndex={0}>{run.task || '–'}</blockquote></dd>
          {run.calls.length > 0 && <dt>Calls</dt>}
          {run.calls.map((call, i) => (
            <dd key={i}>
              <details>
                <summary>{toolName(call.name)} {call.ok === false && <span class="error">failed</span>}</summary>
                {call.input && <pre tabIndex={0}>{call.input}</pre>}
                {call.output && <pre tabIndex={0}>{call.output}</pre>}
              </details>
            </dd>
          ))}
          <dt>Answer</dt>
          <dd><blockquote tabIndex={0}>{run.answer || '–'}</blockquote></dd>
        </dl>
        <Field label="Your verdict" hint="You rate as a reviewer, which overrules end users.">
          {id => (
            <select id={id} required autofocus value={verdict} onChange={e => setVerdict(e.currentTarget.value)}>
              <option value="" disabled>Select a verdict</option>
              <option value="accepted">Accepted</option>
              <option value="failed">Failed</option>
            </select>
          )}
        </Field>
        {isFailed && (
          <Field label="Correction (optional)" hint="Describe the right outcome. Corrections teach more than bare ratings.">
            {id => <textarea id={id} rows={3} maxLength={2048} value={correction} onInput={e => setCorrection(e.currentTarget.value)} />}
          </Field>
        )}
      </Form>
    </Dialog>
  )
}
