import { useState } from 'preact/hooks'
import type { EvidenceCounts, LessonStatistics, PlaybookStatus } from '../../../../sdk/typescript/src/api'
import { Card, Empty, Figure } from '../components'
import type { Query } from '../data'
import { compact, count, day, number } from '../format'

/** The overview's answer to whether lessons help. */
export function Evidence({ stats }: { stats: Query<LessonStatistics & { playbooks: PlaybookStatus[] }> }) {
  const { data } = stats
  if (data?.total.shown === 0 && data.failures.length + data.playbooks.length + data.reflectionTokens === 0) {
    return (
      <Card title="Do lessons help?">
        <Empty title={`No lesson reached an agent in the last ${data.days.length} days`}>
          Run <code>hyperspace mcp install</code> to connect an agent. This page then shows the actions that lessons stop, and the errors that recur.
        </Empty>
      </Card>
    )
  }
  return (
    <>
      <dl class="figures">
        <Figure title="Lessons delivered" of={stats} detail={s => `in the last ${s.days.length} days`}>{s => number(s.total.shown)}</Figure>
        <Figure title="Actions stopped" of={stats} detail={s => `${number(s.total.changed)} changed, ${number(s.total.repeated)} repeated`}>{s => number(s.total.stopped)}</Figure>
        <Figure title="Tokens spent" of={stats} detail={s => `${compact(s.total.tokens)} on lessons, ${compact(s.reflectionTokens)} on reflection`}>{s => compact(s.total.tokens + s.reflectionTokens)}</Figure>
      </dl>
      {data && (
        <>
          <Chart days={data.days} />
          <Card title="Your recurring errors without a lesson">
            {data.failures.length === 0 && <Empty title="None observed" />}
            <ol class="lessons">
              {data.failures.map(failure => (
                <li key={failure.error}>
                  <div>
                    <p><samp>{failure.error}</samp></p>
                    <small>
                      <span>{count(failure.count, 'session')}, last on {day(failure.lastDay)}</span>
                      <a href={`#/lessons/add/${encodeURIComponent(failure.error)}`}>Write a lesson</a>
                    </small>
                  </div>
                </li>
              ))}
            </ol>
          </Card>
        </>
      )}
    </>
  )
}

/** The observations about a lesson or a day. */
export const Counts = ({ of }: { of: EvidenceCounts }) => (
  <>
    <span>delivered {number(of.shown)}× </span>
    {of.changed > 0 && <span class="good">action changed {number(of.changed)}× </span>}
    {of.repeated > 0 && <span class="busy">action repeated {number(of.repeated)}× </span>}
  </>
)

// An outcome can fall on the day after its delivery.
const getHeight = (counts: EvidenceCounts) => Math.max(counts.shown, counts.changed + counts.repeated)

const series: { tone: string; label: string; of(counts: EvidenceCounts): number }[] = [
  { tone: 'good', label: 'action changed', of: c => c.changed },
  { tone: 'busy', label: 'action repeated', of: c => c.repeated },
  { tone: 'faint', label: 'nothing observed', of: c => getHeight(c) - c.changed - c.repeated },
]

function Chart({ days }: Pick<LessonStatistics, 'days'>) {
  const [hovered, setHovered] = useState<LessonStatistics['days'][number]>()
  const highest = Math.max(1, ...days.map(d => getHeight(d.counts)))
  const step = 2 * 10 ** Math.max(0, Math.floor(Math.log10(highest / 4)))
  const max = Math.ceil(highest / step) * step
  return (
    <Card title="Deliveries per day" note={<ul class="legend" aria-label="Legend">{series.map(s => <li key={s.tone} class={s.tone}>{s.label}</li>)}</ul>}>
      <figure class="chart">
        <div class="axis" aria-hidden="true">{[max, max / 2, 0].map(tick => <small key={tick}>{compact(tick)}</small>)}</div>
        <ol class="days" onPointerLeave={() => setHovered(undefined)}>
          {days.map((d, i) => (
            <li key={d.day} onPointerEnter={() => setHovered(d)}>
              {getHeight(d.counts) > 0 && <span class="sr-only">{day(d.day)}: <Counts of={d.counts} /></span>}
              {series.map(s => <i key={s.tone} class={s.tone} style={{ height: `${(100 * s.of(d.counts)) / max}%` }} />)}
              {(days.length - i) % 7 === 3 && <small aria-hidden="true">{day(d.day)}</small>}
            </li>
          ))}
        </ol>
        <figcaption>
          {hovered ? <><b>{day(hovered.day)}</b> <Counts of={hovered.counts} /></> : 'Observed on your peer and in your circles.'}
        </figcaption>
      </figure>
    </Card>
  )
}
