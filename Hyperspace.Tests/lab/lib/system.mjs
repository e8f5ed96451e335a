// Processes and waiting.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';

/** The folder for all files of a case. It is a tmpfs that only the lab can see. */
export const labFolder = '/run/lab';

/** The maximum wait for one condition in seconds. It is much longer than any target, so a busy machine does not fail a case. */
export const patience = { seconds: 90 };

// The machine's own peer, proxy and IPFS settings must not reach the lab.
const inherited = Object.entries(process.env).filter(([name]) => /^(PATH|LANG|DOTNET_.*)$/.test(name));
const baseEnvironment = { ...Object.fromEntries(inherited), HOME: labFolder, TMPDIR: `${labFolder}/tmp` };

/** Runs a command to its end and returns its output. Throws if the exit code is not 0, unless `check` is false. */
export async function exec([program, ...args], { input, env, check = true } = {}) {
  const stdio = [input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'];
  const child = spawn(program, args, { stdio, env: { ...baseEnvironment, ...env }, timeout: 2000 * patience.seconds, killSignal: 'SIGKILL' });
  child.stdin?.end(input);
  const read = async (stream) => Buffer.concat(await stream.toArray()).toString().trim();
  const [stdout, stderr, [code, signal]] = await Promise.all([read(child.stdout), read(child.stderr), once(child, 'close')]);
  if (check && code !== 0) throw new Error(`${[program, ...args].join(' ').slice(0, 300)} exited with ${code ?? signal}: ${stderr || stdout}`);
  return stdout;
}

/** A background process that appends its output to a log file. */
export class Daemon {
  #child;
  #exited;

  constructor([program, ...args], logFile, env) {
    const log = openSync(logFile, 'a');
    this.logFile = logFile;
    this.#child = spawn(program, args, { stdio: ['ignore', log, log], env: { ...baseEnvironment, ...env } });
    this.#exited = once(this.#child, 'exit');
    closeSync(log);
  }

  get running() {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  get pid() {
    return this.#child.pid;
  }

  get log() {
    return readFileSync(this.logFile, 'utf8');
  }

  signal(name) {
    this.#child.kill(name);
  }

  async stop(signal = 'SIGKILL') {
    this.signal(signal);
    await this.#exited;
  }

  /** Waits like `until`, but fails immediately if the process exits. */
  async until(description, probe) {
    const result = await until(description, () => !this.running || probe());
    if (!this.running) throw new Error(`The process exited while the lab waited for ${description}:\n${this.log.slice(-2000)}`);
    return result;
  }
}

export const sleep = (seconds) => delay(seconds * 1000);

/** Returns a function that returns the seconds since this call. */
export function stopwatch() {
  const start = performance.now();
  return () => (performance.now() - start) / 1000;
}

/** Polls until `probe` returns a truthy value, and returns that value. A probe that throws is retried, and the timeout reports its last error. */
export async function until(description, probe, seconds = patience.seconds) {
  const elapsed = stopwatch();
  let lastError;
  do {
    try {
      const result = await probe();
      if (result) return result;
    } catch (error) {
      lastError = error;
    }
    await sleep(0.25);
  } while (elapsed() < seconds);
  throw new Error(`Timed out after ${seconds} s waiting for ${description}.${lastError ? ` Last error: ${lastError.message}` : ''}`);
}

/** Returns whether `probe` returns a truthy value within the given time. */
export async function happensWithin(seconds, probe) {
  const elapsed = stopwatch();
  while (!(await probe())) {
    if (elapsed() > seconds) return false;
    await sleep(0.25);
  }
  return true;
}
