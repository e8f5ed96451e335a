import { useState } from 'preact/hooks'
import type { EvidenceCounts, LessonStatistics } from '../../../../sdk/typescript/src/api'
import { Card, Stats } from '../components'
import { compact, count, day, number } from '../format'

/** The deliveries of lessons, and the errors that have none. A part without data is left out. */
export function Evidence({ of: { total, days, failures, reflectionTokens } }: { of: LessonStatistics }) {
  const figures = {
    Delivered: total.shown,
    'Actions stopped': total.stopped,
    'Tokens of lessons': total.tokens > 0 && compact(total.tokens),
    'Tokens of reflection': reflectionTokens > 0 && compact(reflectionTokens),
  }
  return (
    <>
      {total.shown + reflectionTokens > 0 && (
        <Card title={`Lessons in the last ${days.length} days`}>
          <Stats of={figures} />
          {days.filter(d => d.counts.shown > 0).length > 1 && <Chart days={days} />}
        </Card>
      )}
      {failures.length > 0 && (
        <Card title="Your recurring errors without a lesson">
          <ol class="lessons">
            {failures.map(failure => (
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
        <ul class="legend" aria-label="Legend">{series.map(s => <li key={s.tone} class={s.tone}>{s.label}</li>)}</ul>
        {hovered ? <><b>{day(hovered.day)}</b> <Counts of={hovered.counts} /></> : 'Deliveries per day, on your peer and in your circles.'}
      </figcaption>
    </figure>
  )
}
