import { useState } from 'preact/hooks'
import type { EvidenceCounts, LessonStatistics } from '../../../sdk/typescript/src/api'
import { Card, Empty, Figure, LessonText, Peer } from '../components'
import type { Query } from '../data'
import { compact, count, day, number } from '../format'

/** The overview's answer to whether lessons help. */
export function Evidence({ stats }: { stats: Query<LessonStatistics> }) {
  const { data } = stats
  if (data?.total.shown === 0 && data.failures.length === 0) {
    return (
      <Card title="Do lessons help?">
        <Empty title={`No lesson reached an agent in the last ${data.days.length} days`}>
          Run <code>hyperspace mcp install</code> to connect an agent. This page then shows the fixes and stopped actions that follow your lessons.
        </Empty>
      </Card>
    )
  }
  return (
    <>
      <dl class="figures">
        <Figure title="Lessons delivered" of={stats} detail={s => `in the last ${s.days.length} days`}>{s => number(s.total.shown)}</Figure>
        <Figure title="Followed by a fix" of={stats} detail={s => `${number(s.total.failed)} by the same failure`}>{s => number(s.total.fixed)}</Figure>
        <Figure title="Actions stopped" of={stats} detail={s => `after ${count(s.total.denied, 'denial')}`}>{s => number(s.total.stopped)}</Figure>
        <Figure title="Tokens spent" of={stats} detail={s => `about ${number(Math.round(s.total.tokens / Math.max(1, s.total.shown)))} per delivery`}>{s => compact(s.total.tokens)}</Figure>
      </dl>
      {data && (
        <>
          <Chart days={data.days} />
          <div class="columns wide-left">
            <Card title="Most useful lessons" note={<a href="#/lessons/helpful">Show all</a>}>
              {data.mostUseful.length === 0 && <Empty title="No fix has followed a lesson yet" />}
              <ol class="lessons">
                {data.mostUseful.map(lesson => (
                  <li key={lesson.id}>
                    <div>
                      <p><LessonText of={lesson.text} /></p>
                      <small><Peer id={lesson.author} />{lesson.evidence && <Counts of={lesson.evidence} />}</small>
                    </div>
                  </li>
                ))}
              </ol>
            </Card>
            <Card title="Your recurring failures without a lesson">
              {data.failures.length === 0 && <Empty title="None observed" />}
              <ol class="lessons">
                {data.failures.map(failure => (
                  <li key={failure.error}>
                    <div>
                      <p><samp>{failure.error}</samp></p>
                      <small>
                        <span>{count(failure.count, 'time')}, last on {day(failure.lastDay)}</span>
                        <a href={`#/lessons/add/${encodeURIComponent(failure.error)}`}>Write a lesson</a>
                      </small>
                    </div>
                  </li>
                ))}
              </ol>
            </Card>
          </div>
        </>
      )}
    </>
  )
}

/** The observations about a lesson or a day. */
export const Counts = ({ of }: { of: EvidenceCounts }) => (
  <>
    <span>delivered {number(of.shown)}× </span>
    {of.fixed > 0 && <span class="good">fix followed {number(of.fixed)}× </span>}
    {of.stopped > 0 && <span class="busy">stopped {count(of.stopped, 'action')} </span>}
    {of.failed > 0 && <span class="bad">same failure {number(of.failed)}× </span>}
  </>
)

// An outcome can fall on the day after its delivery.
const getHeight = (counts: EvidenceCounts) => Math.max(counts.shown, counts.fixed + counts.stopped + counts.failed)

const series: { tone: string; label: string; of(counts: EvidenceCounts): number }[] = [
  { tone: 'good', label: 'fix followed', of: c => c.fixed },
  { tone: 'busy', label: 'action stopped', of: c => c.stopped },
  { tone: 'bad', label: 'same failure', of: c => c.failed },
  { tone: 'faint', label: 'no outcome observed', of: c => getHeight(c) - c.fixed - c.stopped - c.failed },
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
              <span class="sr-only">{day(d.day)}: <Counts of={d.counts} /></span>
              {series.map(s => <i key={s.tone} class={s.tone} style={{ height: `${(100 * s.of(d.counts)) / max}%` }} />)}
              {(days.length - i) % 7 === 3 && <small aria-hidden="true">{day(d.day)}</small>}
            </li>
          ))}
        </ol>
        <figcaption>
          {hovered ? <><b>{day(hovered.day)}</b> <Counts of={hovered.counts} /></> : 'Observed on your peer and in your circles. A fix that follows a lesson does not prove that the lesson caused it.'}
        </figcaption>
      </figure>
    </Card>
  )
}
