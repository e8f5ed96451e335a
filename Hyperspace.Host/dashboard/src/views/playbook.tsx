import { useState } from 'preact/hooks'
import type { LessonCheck, PlaybookStatus, RatedRuns } from '../../../../sdk/typescript/src/api'
import { Card, Confirm, When } from '../components'
import { count, date, day, number } from '../format'
import { peer } from '../peer'

const dayMs = 86_400_000
const maxDayLabels = 4

const groups = [
  { key: 'with', label: 'with lessons', tone: 'busy' },
  { key: 'without', label: 'without lessons', tone: 'quiet' },
] as const

/** A circle's latest runs to which a lesson applies. */
export const describeCheck = (check: LessonCheck) => `recent runs: ${number(check.for)} for, ${number(check.against)} against`

/** The measured effect of each task type's lessons from feedback. Renders nothing without feedback. */
export const Playbooks = ({ of }: { of: PlaybookStatus[] }) =>
  of.length > 0 && (
    <Card title="Does feedback help?">
      <ul class="lessons">
        {of.map((playbook, i) => (
          <li key={i}>
            <div>
              <p><a href={`#/runs/${encodeURIComponent(playbook.taskType)}`}>{playbook.taskType}</a>: {playbook.summary}</p>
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
      <span>{count(playbook.progress.rated, 'rated run')}, {number(playbook.progress.unread)} unread</span>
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
      <ul class="lessons">
        <li><div><p>{playbook.summary}</p><State of={playbook} /></div></li>
        <li><div>{playbook.progress.summary.split('\n').map(line => <p key={line}>{line}</p>)}</div></li>
      </ul>
      {playbook.days.length > 0 && <Rates {...playbook} />}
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
          Agents keep the current lessons at every member. Later lessons wait until you resume.
        </Confirm>
      )}
      {action === 'Resume' && (
        <Confirm {...dialog} title={`Resume the playbook of ${taskType}?`} action={action} submit={() => peer.playbook.resume({ taskType })}>
          Agents receive its lessons at every member, and a new comparison starts. After a suspension, take down the wrong lessons first.
        </Confirm>
      )}
    </Card>
  )
}

const getRate = (runs: RatedRuns) => (100 * runs.accepted) / runs.rated

function Rates({ days, changes }: Pick<PlaybookStatus, 'days' | 'changes'>) {
  const times = [...days.map(d => d.day), ...changes.map(change => change.at)].map(Date.parse)
  const first = Math.floor(Math.min(...times) / dayMs)
  const length = Math.floor(Math.max(...times) / dayMs) - first + 1
  const x = (ms: number) => `${(100 * (ms / dayMs - first)) / length}%`
  const step = Math.ceil(length / maxDayLabels)
  const labels = Array.from({ length }, (_, i) => (first + i + 0.5) * dayMs).filter((_, i) => i % step === Math.floor(step / 2))
  const series = groups.map(({ key, label, tone }) => ({
    tone,
    points: days.filter(d => d[key].rated > 0).map(({ day: iso, [key]: runs }) => ({
      x: x(Date.parse(iso) + dayMs / 2),
      y: `${100 - getRate(runs)}%`,
      radius: Math.min(6, 2 + Math.sqrt(runs.rated) / 3),
      text: `${day(iso)}: ${Math.round(getRate(runs))} % ${label} (${number(runs.accepted)} of ${number(runs.rated)})`,
    })),
  }))
  return (
    <figure class="chart rates">
      <div class="axis" aria-hidden="true">{[100, 50, 0].map(tick => <small key={tick}>{tick} %</small>)}</div>
      <svg role="img" aria-label={`Accepted conversations per day. ${series.flatMap(s => s.points.map(point => point.text)).join('. ')}`}>
        {['0%', '50%', '100%'].map(y => <line key={y} class="grid" x2="100%" y1={y} y2={y} />)}
        {labels.map(ms => <text key={ms} x={x(ms)} y="100%" dy="1.6em">{day(new Date(ms).toISOString())}</text>)}
        {changes.map(({ at, added, removed }, i) => (
          <line key={i} class="change" x1={x(Date.parse(at))} x2={x(Date.parse(at))} y2="100%">
            <title>{date(at)}: {added.length} added, {removed.length} removed</title>
          </line>
        ))}
        {series.map(({ tone, points }) => (
          <g key={tone} class={tone}>
            {points.slice(1).map((to, i) => <line key={i} x1={points[i]!.x} y1={points[i]!.y} x2={to.x} y2={to.y} />)}
            {points.map(point => <circle key={point.x} cx={point.x} cy={point.y} r={point.radius}><title>{point.text}</title></circle>)}
          </g>
        ))}
      </svg>
      <figcaption>
        <ul class="legend" aria-label="Legend">
          {groups.map(({ label, tone }) => <li key={tone} class={tone}>{label}</li>)}
          <li class="change">playbook changed</li>
        </ul>
        The circle’s accepted conversations per day (UTC). Larger dots count more conversations.
      </figcaption>
    </figure>
  )
}
