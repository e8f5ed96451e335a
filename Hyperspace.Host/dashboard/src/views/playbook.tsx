import { useState } from 'preact/hooks'
import type { LessonCheck, PlaybookStatus } from '../../../../sdk/typescript/src/api'
import { Card, Confirm, When } from '../components'
import { count, date, number } from '../format'
import { peer } from '../peer'
import { Rewards } from './rewards'

/** A circle's latest runs to which a lesson applies. */
export const describeCheck = (check: LessonCheck) =>
  check.for + check.against === 0 ? 'Show its runs' : `recent runs: ${number(check.for)} for, ${number(check.against)} against`

/** The measured effect of each task type's lessons from feedback. Renders nothing without feedback. */
export const Playbooks = ({ of }: { of: PlaybookStatus[] }) =>
  of.length > 0 && (
    <Card title="Does feedback help?">
      <ul class="lessons">
        {of.map((playbook, i) => (
          <li key={i}>
            <div>
              <p><a href={`#/runs/${encodeURIComponent(playbook.taskType)}`}>{playbook.taskType}</a>{playbook.low !== null && `: ${playbook.summary}`}</p>
              <State of={playbook} />
            </div>
          </li>
        ))}
      </ul>
    </Card>
  )

function State({ of: playbook }: { of: PlaybookStatus }) {
  const lessons = (status: string, label: string) => <a href={`#/lessons/${status}/${encodeURIComponent(playbook.taskType)}`}>{label}</a>
  return (
    <small>
      {playbook.verdict === 'gain' && <span class="status good">gain</span>}
      {playbook.verdict === 'harm' && <span class="status bad">suspended</span>}
      {playbook.frozenAt && <span class="status warn">frozen at {date(playbook.frozenAt)}</span>}
      {lessons('active', count(playbook.active, 'active lesson'))}
      {playbook.candidates > 0 && lessons('candidate', count(playbook.candidates, 'candidate'))}
      {playbook.held > 0 && lessons('held', `${number(playbook.held)} held`)}
      {playbook.verdict === 'harm' && lessons('retired', 'suspended lessons')}
      <span>{count(playbook.progress.rated, 'rated run')} on this peer, {number(playbook.progress.unread)} unread</span>
      <span>{number(Math.round(playbook.share * 1000) / 10)} % held out</span>
    </small>
  )
}

/** One task type's comparison over time, with the changes of its playbook. */
export function Playbook({ of: playbook, refresh }: { of: PlaybookStatus; refresh(): void }) {
  const [action, setAction] = useState<'Freeze' | 'Resume'>()
  const { taskType, changes } = playbook
  const offered = playbook.frozenAt || playbook.verdict === 'harm' ? 'Resume' : 'Freeze'
  const dialog = { onClose: () => setAction(undefined), onDone: () => (setAction(undefined), refresh()) }
  const links = (ids: string[]) => ids.map(id => <a key={id} href={`#/lessons/show/${id}`}><code>{id.slice(0, 8)}</code></a>)
  return (
    <Card title={`Playbook of ${taskType}`} note={<button onClick={() => setAction(offered)}>{offered}</button>}>
      <Rewards taskType={taskType} playbook={playbook} />
      <ul class="lessons outcome">
        <li><div><p>{playbook.summary}</p><State of={playbook} /></div></li>
        <li><div>{playbook.progress.summary.split('\n').map(line => <p key={line}>{line}</p>)}</div></li>
      </ul>
      {changes.length > 0 && (
        <details class="outcome">
          <summary>{count(changes.length, 'change')} of the playbook</summary>
          <ol class="lessons">
            {[...changes].reverse().map(({ at, added, removed }, i) => (
              <li key={i}>
                <small>
                  <When at={at} />
                  {added.length > 0 && <><span class="good">added</span>{links(added)}</>}
                  {removed.length > 0 && <><span class="bad">removed</span>{links(removed)}</>}
                </small>
              </li>
            ))}
          </ol>
        </details>
      )}
      {action === 'Freeze' && (
        <Confirm {...dialog} title={`Freeze the playbook of ${taskType}?`} action={action} submit={() => peer.playbook.freeze({ taskType })}>
          Agents keep the current lessons, on this peer and at every member of its circle. Later lessons are held. Resume undoes this.
        </Confirm>
      )}
      {action === 'Resume' && (
        <Confirm {...dialog} title={`Resume the playbook of ${taskType}?`} action={action} submit={() => peer.playbook.resume({ taskType })}>
          Agents receive its lessons, including those that the freeze held, on this peer and at every member of its circle. A new comparison starts, and the earlier one cannot be continued. After a suspension, take down the wrong lessons first.
        </Confirm>
      )}
    </Card>
  )
}
