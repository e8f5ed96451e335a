import type { Bullet } from '../../../sdk/typescript/src/api'
import { date, number } from '../format'

const [width, height] = [600, 72]
const week = 7 * 86_400_000

/** A chart of a playbook's bullet count over time. Each bullet is dated by its earliest retained evidence. */
export function Growth({ bullets }: { bullets: Bullet[] }) {
  const times = bullets.flatMap(b => (b.learntAt ? [Date.parse(b.learntAt)] : [])).sort((a, b) => a - b)
  const [first, now] = [times[0], Date.now()]
  if (first === undefined) return null
  const x = (time: number) => (width * (time - first)) / Math.max(1, now - first)
  const y = (count: number) => height - 2 - ((height - 4) * count) / times.length
  const steps = times.map((time, i) => `H${x(time).toFixed(1)}V${y(i + 1).toFixed(1)}`).join('')
  const recent = times.filter(time => now - time < week).length
  return (
    <figure class="growth">
      <svg viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none" aria-hidden="true">
        <path class="area" d={`M0 ${height}V${y(0)}${steps}H${width}V${height}Z`} />
        <path class="edge" d={`M0 ${y(0)}${steps}H${width}`} />
      </svg>
      <figcaption>
        {number(times.length)} {times.length === 1 ? 'bullet' : 'bullets'} since {date(new Date(first).toISOString())}, {number(recent)} in the last 7 days
      </figcaption>
    </figure>
  )
}
