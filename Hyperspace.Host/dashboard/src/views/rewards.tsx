import { useEffect } from 'preact/hooks'
import type { PlaybookStatus, RatedRuns, Run } from '../../../../sdk/typescript/src/api'
import { Card, Empty, LessonText, QueryResult, Stats } from '../components'
import { useQuery } from '../data'
import { count, date, day, number, time } from '../format'
import { peer } from '../peer'
import { useFilter } from '../route'

const dayMs = 86_400_000
const minDays = 3
const maxLessons = 3
const maxLabels = 4
const maxPoints = 10
const minRunsPerPoint = 5
const pollInterval = 15_000
const signed = new Intl.NumberFormat(undefined, { maximumFractionDigits: 0, signDisplay: 'exceptZero' })

const groups = [
  { key: 'with', label: 'with lessons', tone: 'busy' },
  { key: 'without', label: 'without lessons', tone: 'quiet' },
  { key: 'unknown', label: 'rated runs', tone: 'good' },
] as const

type Group = (typeof groups)[number]['key']

/** The ratings at one position of the time axis, which runs from 0 to 1. */
type Period = { x: number; label: string } & { [key in Group]?: RatedRuns }

const getRate = (runs: RatedRuns) => (100 * runs.accepted) / runs.rated
const formatRate = (runs: RatedRuns | undefined) => runs?.rated && `${Math.round(getRate(runs))} %`
// A failed task is recorded although nobody rated it, so a batch's few failures would look like its whole reward.
const isFailedTask = (run: Run) => run.output == null && run.steps.some(step => !step.ok && step.name.includes('/task.'))
// The playbook does not count a tie between reviewers as rated.
const isRated = (run: Run) => run.verdict !== 'unrated' && run.reward !== 0.5 && !isFailedTask(run)

// A member's run has no list of lessons, and a run in the holdout hides it until a person has rated that run.
function getGroup({ exposure }: Run): Group {
  if (!exposure) return 'unknown'
  return exposure.heldOut || exposure.lessons.length === 0 ? 'without' : 'with'
}

/** Returns the rated runs, oldest first. If none lists a lesson, they form one group, because a remote worker can have had lessons of its own. */
function selectRated(latest: Run[]): Run[] {
  const runs = latest.filter(isRated).reverse().sort((a, b) => Date.parse(a.recordedAt) - Date.parse(b.recordedAt))
  return runs.some(run => getGroup(run) === 'with') ? runs : runs.map(({ exposure, ...run }) => run)
}

function tally(runs: Run[]): Record<Group, RatedRuns> {
  const sum = (group: Group) => {
    const own = runs.filter(run => getGroup(run) === group)
    return { rated: own.length, accepted: own.reduce((total, run) => total + run.reward, 0) }
  }
  return { with: sum('with'), without: sum('without'), unknown: sum('unknown') }
}

/** Divides runs, oldest first, into periods of equal size. */
function divide(runs: Run[]): Period[] {
  const length = Math.min(maxPoints, Math.ceil(runs.length / minRunsPerPoint))
  const format = runs.every(run => Date.now() - Date.parse(run.recordedAt) < dayMs) ? time : day
  const isBurst = new Set(runs.map(run => format(run.recordedAt))).size < maxLabels
  return Array.from({ length }, (_, i) => {
    const end = Math.floor(((i + 1) * runs.length) / length)
    const part = runs.slice(Math.floor((i * runs.length) / length), end)
    return { x: (i + 0.5) / length, label: isBurst ? `run ${end}` : format(part.at(-1)!.recordedAt), ...tally(part) }
  })
}

/** Returns the figures of the playbook's summary, or undefined while the holdout supports none. */
function describeHoldout(playbook: PlaybookStatus | undefined) {
  if (playbook?.low == null || playbook.high === null) return undefined
  const { low, high } = playbook
  // After a change of the held-out share, the summary weights its periods, and the plain rates would contradict it.
  const isUnweighted = Math.abs(getRate(playbook.with) - getRate(playbook.without) - 50 * (low + high)) < 1e-6
  return isUnweighted
    ? { 'Without lessons': formatRate(playbook.without), 'With lessons': <span class="accent">{formatRate(playbook.with)}</span> }
    : { 'Effect of lessons': <span class="accent">{signed.format(100 * low)} to {signed.format(100 * high)} points</span> }
}

/** Returns the mean reward of all runs in the chart. Only the holdout may compare runs with and without lessons. */
const describeLatest = (runs: Run[]) => ({
  [`Mean reward of ${count(runs.length, 'run')}`]: formatRate({ rated: runs.length, accepted: runs.reduce((total, run) => total + run.reward, 0) }),
})

export function LearningPanel({ playbooks }: { playbooks: PlaybookStatus[] }) {
  const latest = useQuery(() => peer.runs.list({ limit: 20 }), 0, pollInterval)
  const [chosen, choose] = useFilter('type')
  const busiest = [...playbooks].sort((a, b) => b.progress.rated - a.progress.rated)
  const taskTypes = [...new Set([...busiest, ...(latest.data?.filter(isRated) ?? [])].map(item => item.taskType))]
  const taskType = chosen || taskTypes[0]
  const choice = taskType && (
    <select aria-label="Task type" value={taskType} onChange={e => choose(e.currentTarget.value)}>
      {taskTypes.map(name => <option key={name}>{name}</option>)}
    </select>
  )
  return (
    <Card title="Learning" note={<>{choice}<a href={`#/runs/${encodeURIComponent(taskType ?? '')}`}>Details</a></>}>
      {taskType ? (
        <Rewards taskType={taskType} playbook={playbooks.find(playbook => playbook.taskType === taskType)} />
      ) : (
        <QueryResult of={latest}>{() => <LatestLessons />}</QueryResult>
      )}
    </Card>
  )
}

function LatestLessons() {
  const page = useQuery(() => peer.lessons.list({ status: 'active', limit: maxLessons }), 0, pollInterval).data
  const hint = <><a href="#/review">Rate an agent’s answers</a> to see its reward over time, with and without lessons.</>
  if (!page?.total) return <Empty title="No rated runs yet">{hint}</Empty>
  return (
    <>
      <Stats of={{ 'Active lessons': page.total }} />
      <ul class="rows">
        {page.lessons.map(({ id, text }) => <li key={id}><a class="title" href={`#/lessons/show/${id}`}><LessonText of={text} /></a></li>)}
      </ul>
      <small class="muted footnote">{hint}</small>
    </>
  )
}

/** A task type's reward over time: by day, or by its latest runs until the holdout has enough days for a line. */
export function Rewards({ taskType, playbook }: { taskType: string; playbook: PlaybookStatus | undefined }) {
  const hasDays = (playbook?.days.length ?? 0) >= minDays
  const query = useQuery(async () => (hasDays ? [] : peer.runs.list({ taskType, limit: 200 })), `${taskType} ${hasDays}`, pollInterval)
  // The chart must not lag behind the playbook's count beside it.
  useEffect(query.refresh, [playbook?.progress.rated])
  return (
    <QueryResult of={query}>
      {latest => {
        const runs = selectRated(latest)
        const isDaily = !!playbook?.days.length && runs.every(run => !run.exposure)
        const figures = { ...(describeHoldout(playbook) ?? describeLatest(runs)), 'Active lessons': playbook?.active }
        const scope = runs.some(run => run.exposure) ? ', also outside the holdout’s comparison' : ''
        return (
          <>
            <Stats of={figures} />
            {isDaily ? <Days {...playbook} /> : <Chart periods={divide(runs)} caption={`Mean reward of the latest ${count(runs.length, 'rated run')}${scope}`} />}
          </>
        )
      }}
    </QueryResult>
  )
}

function Days({ days, changes }: Pick<PlaybookStatus, 'days' | 'changes'>) {
  const times = [...days.map(d => d.day), ...changes.map(change => change.at)].map(Date.parse)
  const first = Math.floor(Math.min(...times) / dayMs)
  const length = Math.floor(Math.max(...times) / dayMs) - first + 1
  const x = (ms: number) => (ms / dayMs - first) / length
  const periods = days.map(d => ({ ...d, x: x(Date.parse(d.day) + dayMs / 2), label: day(d.day) }))
  const marks = changes.map(({ at, added, removed }) => ({ x: x(Date.parse(at)), label: `${date(at)}: ${added.length} added, ${removed.length} removed` }))
  return <Chart periods={periods} marks={marks} caption="The circle’s mean reward per day (UTC)" />
}

function Chart({ periods, marks = [], caption }: { periods: Period[]; marks?: Period[]; caption: string }) {
  if (periods.length === 0) return <Empty title="None of the latest runs is rated" />
  const step = Math.ceil(periods.length / maxLabels)
  const toPoint = (period: Period, runs: RatedRuns, group: string) => ({
    x: `${100 * period.x}%`,
    y: `${100 - getRate(runs)}%`,
    radius: Math.min(5, 1.5 + Math.sqrt(runs.rated) / 3),
    text: `${period.label}: ${formatRate(runs)} ${group} (${number(runs.accepted)} of ${number(runs.rated)})`,
  })
  const series = groups
    .map(({ key, label, tone }) => ({ label, tone, points: periods.flatMap(period => (period[key]?.rated ? toPoint(period, period[key], label) : [])) }))
    .filter(({ points }) => points.length > 0)
  return (
    <figure class="chart rates">
      <div class="axis" aria-hidden="true">{[100, 50, 0].map(tick => <small key={tick}>{tick} %</small>)}</div>
      <svg role="img" aria-label={`${caption}. ${series.flatMap(s => s.points.map(point => point.text)).join('. ')}`}>
        {['0%', '50%', '100%'].map(y => <line key={y} class="grid" x2="100%" y1={y} y2={y} />)}
        {periods.filter((_, i) => i % step === Math.floor((step - 1) / 2)).map(({ x, label }) => <text key={x} x={`${100 * x}%`} y="100%" dy="1.6em">{label}</text>)}
        {marks.map(({ x, label }, i) => <line key={i} class="change" x1={`${100 * x}%`} x2={`${100 * x}%`} y2="100%"><title>{label}</title></line>)}
        {series.map(({ tone, points }) => (
          <g key={tone} class={tone}>
            {points.slice(1).map((to, i) => <line key={i} x1={points[i]!.x} y1={points[i]!.y} x2={to.x} y2={to.y} />)}
            {points.map(point => <circle key={point.x} cx={point.x} cy={point.y} r={point.radius}><title>{point.text}</title></circle>)}
          </g>
        ))}
      </svg>
      <figcaption>
        <ul class="legend" aria-label="Legend">
          {series.map(({ label, tone }) => <li key={tone} class={tone}>{label}</li>)}
          {marks.length > 0 && <li class="change">playbook changed</li>}
        </ul>
        <small>{caption}</small>
      </figcaption>
    </figure>
  )
}
