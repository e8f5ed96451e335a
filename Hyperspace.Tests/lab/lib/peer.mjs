// A Hyperspace peer with default settings, driven through its local JSON-RPC API.
import { existsSync, readFileSync } from 'node:fs';
import { patience, stopwatch } from './system.mjs';

/** Returns the command that runs a build. A self-contained build, as released, must be started through its own executable. */
export const programIn = (build) => (existsSync(`${build}/libcoreclr.so`) ? [`${build}/hyperspace`] : ['dotnet', `${build}/hyperspace.dll`]);

export class Peer {
  #program;

  /** `args` are appended to `hyperspace start`. An `env` value of undefined removes the variable. `localTools` is 'all' for the built-in tools. */
  constructor(host, { build, args = [], env = {}, localTools = 'none' }) {
    this.host = host;
    this.name = host.name;
    this.args = ['--local-tools', localTools, ...args];
    this.data = `${host.folder}/.hyperspace`;
    this.env = env;
    this.#program = programIn(build);
  }

  /** The multiaddr of the default listener, with the peer ID. Other homes can dial it only if the host is public. */
  get address() {
    return `${this.host.multiaddr}/tcp/7421/p2p/${this.id}`;
  }

  get log() {
    const detached = `${this.data}/peer.log`;
    return this.daemon?.log ?? (existsSync(detached) ? readFileSync(detached, 'utf8') : '');
  }

  /** Starts or restarts the peer and waits for its API. `uptime()` then returns the seconds since the process was launched. */
  async start() {
    this.uptime = stopwatch();
    this.daemon = this.host.spawn('peer', [...this.#program, 'start', ...this.args], this.env);
    await this.daemon.until(`${this.name} to start`, () => existsSync(`${this.data}/api-url`) && this.host.exec(['curl', '-fsS', `${this.api}/readyz`]));
    this.startupSeconds = this.uptime();
    this.id = (await this.rpc('node.info')).peerId;
    return this;
  }

  /** Stops the peer gracefully. */
  stop() {
    return this.daemon.stop('SIGTERM');
  }

  /** Disappears without closing any connection, as after a power failure. */
  async die() {
    await this.host.setCable(false);
    await this.daemon.stop();
  }

  /** Posts JSON to the local API, and returns the response's body. */
  post(path, body) {
    const headers = ['-H', `Authorization: Bearer ${this.token}`, '-H', 'Content-Type: application/json'];
    return this.host.exec(['curl', '-sS', '-m', `${patience.seconds + 10}`, ...headers, '--data-binary', '@-', this.api + path], { input: JSON.stringify(body) });
  }

  /** Calls a method of the local API. A JSON-RPC error is thrown, with the response's error in `rpc`. */
  async rpc(method, params = {}) {
    const { result, error } = JSON.parse(await this.post('/rpc', { jsonrpc: '2.0', id: 1, method, params }));
    if (error) throw Object.assign(new Error(`${this.name}: ${method} failed: ${error.message}`), { rpc: error });
    return result;
  }

  /** Runs the real command line on the peer's host and returns its output. */
  cli(...args) {
    return this.host.exec([...this.#program, ...args], { env: this.env });
  }

  /** Runs a command that needs a person's approval. */
  approve(...args) {
    return this.host.exec([...this.#program, ...args], { env: { ...this.env, HYPERSPACE_APPROVE: '1' } });
  }

  /** Returns the IDs of the peers that this peer counts as neighbours. */
  async neighbours() {
    return (await this.rpc('node.neighbours')).map((neighbour) => neighbour.peerId);
  }

  async sees(other) {
    return (await this.neighbours()).includes(other.id);
  }

  /** Returns the addresses that the peer announces. */
  async addresses() {
    return (await this.rpc('node.info')).listen;
  }

  /** Returns the peer's addresses at relays. */
  async circuitAddresses() {
    return (await this.addresses()).filter((address) => address.includes('/p2p-circuit'));
  }

  /** Returns the end of the log and the output of `doctor`, for a failure report. */
  async describe() {
    const doctor = await this.host.exec([...this.#program, 'doctor'], { env: this.env, check: false });
    const entries = this.log.trimEnd().split('\n').filter((line) => !/^(ready|api|listen) /.test(line));
    const tail = entries.slice(-25).map((line) => line.slice(0, 400));
    return [`--- ${this.name} (${this.id}, ${this.host.address}): log`, ...tail, `--- ${this.name}: doctor`, doctor].join('\n');
  }

  get token() {
    return readFileSync(`${this.data}/api-token`, 'utf8').trim();
  }

  get api() {
    return new URL(readFileSync(`${this.data}/api-url`, 'utf8').trim()).origin;
  }
}
