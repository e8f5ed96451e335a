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
  --flush-every N    Flush after N runs of all peers together (default: 50; 30 for 'service'; 6 for 'order-desk').
  --tests N          Score the first N test tasks (default: 200).
  --peers N          Divide each batch among N peers. If N exceeds 1, test at another peer (default: 1).
  --delegate         Delegate the tasks: to a member's worker while learning, and to a stranger's in the test.
  --only-failures    Leave accepted runs unrated.
  --no-corrections   Rate runs only as right or wrong.
  --edit-only        In 'order-desk', send only the edited reply, without the reviewer's notes.
  --wrong PERCENT    Review this share of the runs against another task's right answer (default: 0).
  --seed TEXT        Choose those runs with this seed (default: 1).
  --recorded         Replay the data's answers in training runs. Reflections and tests still use the server.
  --judge-model NAME Judge the replies of 'order-desk' with this model (default: --model).
  --holdout PERCENT  Hold out this share of the training runs (default: the peer's, or 0 for 'order-desk').
  --reflection-tokens N
                     Limit each peer's daily reflection tokens (default: the peer's, or 1000000 for 'order-desk').
  --no-control       Run no control.
  --control FOLDER   Reuse the control in an earlier output folder (default: run the control).
  --control-only     Run only the control, which has no lessons and no peer.
  --json             Print the report as JSON.`

// The reviews of 'order-desk' were written for its recorded drafts.
const defaultsBySet = {
  service: { 'flush-every': 30 },
  'order-desk': { 'flush-every': 6, recorded: true, holdout: '0', 'reflection-tokens': '1000000' },
}

/** Parses the command line. Exits with code 2 if it is invalid. */
export function readOptions() {
  const declared = [...usage.matchAll(/^ {2}--(\S+)( [A-Z])?/gm)].map(([, name, value]) => [name, { type: value ? 'string' : 'boolean' }])
  const { values: given } = parseArgs({ options: { ...Object.fromEntries(declared), help: { type: 'boolean' } } })
  const values = { ...defaultsBySet[given.set], ...given }
  if (values.help) exit(usage, 0)
  if (!values.set || !values.url || !values.model || !values.out) exit(usage)
  if (!values.data && (values.set !== 'service' || values.recorded || values.wrong)) exit("--recorded, --wrong and every set but 'service' need --data.")
  if (values.set === 'order-desk' && values.wrong) exit("--wrong does not apply to 'order-desk', whose tasks have no single right answer.")
  if (values.delegate && values.peers) exit('--delegate starts its own three peers. Omit --peers.')
  const integer = (name, fallback, min = 1, max = 100_000) => {
    const value = Number(values[name] ?? fallback)
    return Number.isInteger(value) && value >= min && value <= max ? value : exit(`--${name} must be an integer from ${min} to ${max}, but is ${values[name]}.`)
  }
  return {
    seed: '1',
    ...values,
    runs: integer('runs', 250),
    'flush-every': integer('flush-every', 50),
    tests: integer('tests', 200),
    peers: integer('peers', 1),
    wrong: integer('wrong', 0, 0, 100),
  }
}

function exit(message, code = 2) {
  console.error(message)
  process.exit(code)
}
