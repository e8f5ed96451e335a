// The measurements of one case, compared with their targets.
import { stopwatch } from './system.mjs';

const format = (seconds) => `${seconds.toFixed(1)} s`;

export class Report {
  #times = new Map();
  #rates = new Map();

  /** Records a duration. `target` is the maximum in seconds. */
  time(name, seconds, target) {
    if (!this.#times.has(name)) this.#times.set(name, { target, values: [] });
    this.#times.get(name).values.push(seconds);
    console.log(`  ${name}: ${format(seconds)}`);
  }

  /** Runs a step and records its duration. */
  async measure(name, step, target) {
    const elapsed = stopwatch();
    await step();
    this.time(name, elapsed(), target);
  }

  /** Records an outcome that may fail in some runs. `target` is the minimum share of successes, or the name of a rate to match. */
  rate(name, succeeded, target) {
    if (!this.#rates.has(name)) this.#rates.set(name, { target, successes: 0, tries: 0 });
    const rate = this.#rates.get(name);
    rate.tries++;
    if (succeeded) rate.successes++;
    console.log(`  ${name}: ${succeeded ? 'yes' : 'no'}`);
  }

  /** Prints every measurement, and returns whether all targets were met. */
  print() {
    const rows = [];
    for (const [name, { target, values }] of this.#times) {
      const sorted = [...values].sort((a, b) => a - b);
      const measured = values.length === 1 ? format(sorted[0]) : `median ${format(sorted[sorted.length >> 1])}, max ${format(sorted.at(-1))}`;
      rows.push({ name, measured, goal: target && `at most ${target} s`, met: !target || sorted.at(-1) <= target });
    }
    for (const [name, { target, successes, tries }] of this.#rates) {
      const rival = this.#rates.get(target);
      const minimum = typeof target === 'string' ? rival && rival.successes / rival.tries : target;
      const goal = minimum !== undefined && `at least ${Math.round(100 * minimum)}%${rival ? `, as ${target}` : ''}`;
      rows.push({ name, measured: `${successes} of ${tries}`, goal, met: !goal || successes / tries >= minimum });
    }
    for (const { name, measured, goal, met } of rows) {
      console.log(`${name.padEnd(46)}${measured.padEnd(30)}${goal ? `${met ? 'met' : 'MISSED'}: ${goal}` : ''}`.trimEnd());
    }
    return rows.every((row) => row.met);
  }
}
