import { parseArgs } from 'node:util'

const usage = `Measure the gain from a reviewer's feedback. Set MODEL_API_KEY if the server needs a key.

Usage: node main.mjs --set NAME --url URL --model NAME --out FOLDER [options]

  --set NAME         Use this set of the data folder, or the built-in set 'service'.
  --data FOLDER      Read the set from this folder.
  --url URL          Send requests to this OpenAI-compatible base URL.
  --model NAME       Use this model for tasks and reflections.
  --out FOLDER       Write the report, the lessons and the answers to this folder.
  --program FILE     Start peers with this executable (default: hyperspace).
  --runs N           Learn from the first N training tasks (default: 250).
  --flush-every N    Flush after N runs of all peers together (default: 50, or 30 for 'service').
  --tests N          Score the first N test tasks (default: 200).
  --peers N          Divide each batch among N peers. If N exceeds 1, test at another peer (default: 1).
  --only-failures    Leave accepted runs unrated.
  --no-corrections   Rate runs only as right or wrong.
  --wrong PERCENT    Review this share of the runs against another task's right answer (default: 0).
  --seed TEXT        Choose those runs with this seed (default: 1).
  --recorded         Replay the data's answers in training runs. Reflections and tests still use the server.
  --control FOLDER   Reuse the control in an earlier output folder (default: run the control).
  --control-only     Run only the control, which has no lessons and no peer.
  --json             Print the report as JSON.`

/** Parses the command line. Exits with code 2 if it is invalid. */
export function readOptions() {
  const declared = [...usage.matchAll(/^ {2}--(\S+)( [A-Z])?/gm)].map(([, name, value]) => [name, { type: value ? 'string' : 'boolean' }])
  const { values } = parseArgs({ options: { ...Object.fromEntries(declared), help: { type: 'boolean' } } })
  if (values.help) exit(usage, 0)
  if (!values.set || !values.url || !values.model || !values.out) exit(usage)
  if (!values.data && (values.set !== 'service' || values.recorded || values.wrong)) exit("--recorded, --wrong and every set but 'service' need --data.")
  const integer = (name, fallback, min = 1, max = 100_000) => {
    const value = Number(values[name] ?? fallback)
    return Number.isInteger(value) && value >= min && value <= max ? value : exit(`--${name} must be an integer from ${min} to ${max}, but is ${values[name]}.`)
  }
  return {
    seed: '1',
    ...values,
    runs: integer('runs', 250),
    'flush-every': integer('flush-every', values.data ? 50 : 30),
    tests: integer('tests', 200),
    peers: integer('peers', 1),
    wrong: integer('wrong', 0, 0, 100),
  }
}

function exit(message, code = 2) {
  console.error(message)
  process.exit(code)
}
