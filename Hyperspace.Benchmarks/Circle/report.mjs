const round = value => Number(value.toPrecision(3)).toLocaleString('en-US', { maximumFractionDigits: 6 })
const formatBytes = bytes => (bytes >= 1e6 ? `${round(bytes / 1e6)} MB` : `${round(bytes / 1e3)} kB`)
const formatMs = ms => `${round(ms)} ms`

const costs = [
  ['Bytes for a ticket', 'ticket', 'bytes', 0.01],
  ['Bytes for a restart that missed nothing', 'restart', 'bytes', 0.03],
  ['Bytes for the stop before that restart', 'restart', 'stopBytes'],
  ['Bytes for a return after a day', 'return', 'bytes', 0.15],
  ['Bytes for one loop', 'loop', 'bytes', 0.3],
  ['Disk writes for one loop', 'loop', 'diskBytes', 0.25],
  ['CPU time for one loop', 'loop', 'cpuMs', 0.5],
  ['Bytes for a stop after 100 loops', 'counts', 'bytes'],
  ["Other members' disk writes for that stop", 'counts', 'diskBytes'],
]
const maxFrozenRatio = 2

function compareCost({ baseline, build, hypercore }, [name, scenario, figure, target]) {
  const values = [baseline, build, hypercore].map(results => results?.[scenario]?.[figure])
  const cells = values.map(value => (value === undefined ? '' : (figure === 'cpuMs' ? formatMs : formatBytes)(value)))
  return { name, cells, ratio: baseline && values[1] / values[0], target }
}

function compareLatency({ baseline, build }, method) {
  const ratioOf = ({ frozen, awake }) => frozen[method].median / awake[method].median
  const format = ({ median, max }) => `${formatMs(median)} (max ${formatMs(max)})`
  const cell = result => (result ? `${format(result.frozen[method])} against ${format(result.awake[method])}` : '')
  const cells = [cell(baseline?.frozen), cell(build.frozen), '']
  return { name: `${method}, one member frozen against none`, cells, ratio: ratioOf(build.frozen), target: maxFrozenRatio }
}

/** Returns a row for each figure. A ratio compares the build with the baseline, or for latencies with the same build while no member is frozen. */
export function createRows(results) {
  const rows = [
    ...costs.filter(([, scenario]) => results.build[scenario]).map(cost => compareCost(results, cost)),
    ...Object.keys(results.build.frozen?.awake ?? {}).map(method => compareLatency(results, method)),
  ]
  return rows.map(row => ({ ...row, isMet: row.target && row.ratio !== undefined ? row.ratio > 0 && row.ratio <= row.target : undefined }))
}

export function formatReport(results, rows) {
  const formatRow = ({ name, cells, ratio, target, isMet }) => {
    const verdict = isMet === undefined ? '' : isMet ? ', met' : ', **missed**'
    return `| ${[name, ...cells, Number.isFinite(ratio) ? `${round(ratio)}×` : '', target ? `≤ ${target}×${verdict}` : ''].join(' | ')} |`
  }
  const formatNotes = label => {
    const { records, return: day, loop } = results[label]
    const idle = loop?.idlePerSecond
    return [
      `The ${label} started with ${records} records.`,
      day && `The returning member had missed ${day.missedRecords} records (${formatBytes(day.missedBytes)}).`,
      loop && `Idle usage per second, subtracted for loops only: ${formatBytes(idle.bytes)} sent, ${formatBytes(idle.diskBytes)} written,`,
      loop && `${formatMs(idle.cpuMs)} of CPU time.`,
    ]
  }
  const notes = ['baseline', 'build'].filter(label => results[label]).map(label => formatNotes(label).filter(Boolean).join(' '))
  return ['| All members | Baseline | Build | Hypercore | Ratio | Target |', '|---|--:|--:|--:|--:|---|', ...rows.map(formatRow), '', ...notes].join('\n')
}
