// The object that a case receives: it builds the topology, repeats the scenario and reports.
import { copyFileSync, mkdirSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { formDht, Kubo } from './kubo.mjs';
import { Host, Router } from './network.mjs';
import { Peer } from './peer.mjs';
import { Report } from './report.mjs';
import { labFolder, patience, sleep } from './system.mjs';

const maxDescribedPeers = 8;

export class Lab {
  report = new Report();
  /** The value of HYPERSPACE_PUBLIC_BOOTSTRAP for new peers. Until `ipfs()` replaces it, it names a host that does not exist. */
  bootstrap = ['/ip4/11.0.0.99/tcp/4001/p2p/12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA'];
  #name;
  #hosts = [];
  #peers = [];
  #run = 0;
  #failures = 0;

  constructor(name, options) {
    this.#name = name;
    this.options = options;
    patience.seconds = options.timeout;
  }

  /** Adds a host with a public address and no firewall. `family` is 4 or 6. */
  async publicHost(name, { family = 4, address } = {}) {
    const host = await this.#add(new Host(name, family));
    await host.joinInternet(address);
    return host;
  }

  /**
   * Adds a router that drops unsolicited packets. Options:
   * - `symmetric`: the NAT picks a random port for each connection. By default it keeps the port.
   * - `family`: 6 for a routed IPv6 prefix behind a stateful firewall, without IPv4.
   * - `uplink`: false for a LAN without internet.
   * - `forward`: false for an office whose hosts reach only the router itself.
   * - `subnet`: the first three numbers of the LAN's IPv4 addresses (default: 192.168.1).
   */
  async router(name, { family = 4, ...options } = {}) {
    const router = await this.#add(new Router(name, family));
    await router.configure(options);
    return router;
  }

  /** Adds a host to a router's LAN. */
  async lanHost(name, router) {
    const host = await this.#add(new Host(name, router.family));
    await router.attach(host);
    return host;
  }

  /** Adds a host behind a router of its own. The options are those of `router`. */
  async home(name, options) {
    return this.lanHost(name, await this.router(`${name}-router`, options));
  }

  /** Starts kubo on a host. See `Kubo.init` for the options. */
  async kubo(host, options) {
    const kubo = new Kubo(host);
    await kubo.init(options);
    await kubo.start();
    return kubo;
  }

  /** Starts the public IPFS network and makes it the bootstrap list. go-libp2p needs four observers to trust its external address. */
  async ipfs({ count = 4, family = 4, prefix = 'kubo', ...options } = {}) {
    const start = async (_, index) => this.kubo(await this.publicHost(`${prefix}${index + 1}`, { family }), options);
    const nodes = await Promise.all(Array.from({ length: count }, start));
    await formDht(nodes);
    this.bootstrap = nodes.map((node) => node.address);
    return nodes;
  }

  /** Prepares a peer without starting it. */
  install(host, { args, env, localTools } = {}) {
    const defaults = { HYPERSPACE_NETWORK: 'public', HYPERSPACE_PUBLIC_BOOTSTRAP: this.bootstrap.join(','), HYPERSPACE_LOG: this.options.log };
    const peer = new Peer(host, { build: this.options.build, args, localTools, env: { ...defaults, ...env } });
    this.#peers.push(peer);
    return peer;
  }

  /** Starts a peer on a host and waits for its API. */
  peer(host, options) {
    return this.install(host, options).start();
  }

  /** Starts a peer on each host concurrently. */
  peers(hosts, options) {
    return Promise.all(hosts.map((host) => this.peer(host, options)));
  }

  /** Starts peers named PREFIX1, PREFIX2, … on public hosts, with the built-in tools. Only a few start at once, so that none misses its timeouts. */
  async crowd(prefix, count) {
    const peers = [];
    while (peers.length < count) {
      const names = Array.from({ length: Math.min(availableParallelism(), count - peers.length) }, (_, index) => `${prefix}${peers.length + index + 1}`);
      peers.push(...(await Promise.all(names.map(async (name) => this.peer(await this.publicHost(name), { localTools: 'all' })))));
    }
    return peers;
  }

  /** Runs a scenario `--runs` times. The hosts that a run adds are removed after it, and earlier hosts are shared by all runs. */
  async repeat(scenario) {
    const shared = { hosts: this.#hosts.length, peers: this.#peers.length };
    for (this.#run = 1; this.#run <= this.options.runs; this.#run++) {
      if (this.options.runs > 1) console.log(`run ${this.#run} of ${this.options.runs}`);
      await this.#attempt(scenario);
      if (this.options.keep && this.#run === this.options.runs) return;

      this.#peers.length = shared.peers;
      for (const host of this.#hosts.splice(shared.hosts).reverse()) {
        await host.remove();
        rmSync(host.folder, { recursive: true });
      }
    }
  }

  /** Runs a case and returns whether it passed. */
  async execute(scenario) {
    await this.#attempt(() => scenario(this));
    const targetsMet = this.report.print();
    if (this.#failures > 0 && this.options.runs > 1) console.log(`${this.#failures} of ${this.options.runs} runs failed`);
    if (this.options.keep) await this.#keep();
    return this.#failures === 0 && (targetsMet || !this.options.strict);
  }

  async #attempt(scenario) {
    try {
      await scenario();
    } catch (error) {
      this.#failures++;
      console.log(`  FAILED: ${error.stack}`);
      for (const description of await Promise.all(this.#peers.slice(-maxDescribedPeers).map((peer) => peer.describe()))) console.log(description);
    }
    if (this.options.logs) this.#copyLogs();
  }

  async #add(host) {
    this.#hosts.push(host);
    await host.create();
    return host;
  }

  #copyLogs() {
    const folder = `${this.options.logs}/${this.#name}`;
    mkdirSync(folder, { recursive: true });
    for (const host of this.#hosts) {
      for (const log of readdirSync(host.folder).filter((file) => file.endsWith('.log'))) {
        copyFileSync(`${host.folder}/${log}`, `${folder}/${Math.min(this.#run, this.options.runs)}-${host.name}-${log}`);
      }
    }
  }

  async #keep() {
    const namespace = /\d+/.exec(readlinkSync('/proc/self/ns/pid'))[0];
    console.log(`\nThe lab stays up until Ctrl-C. Logs are in ${labFolder}/HOST. To run a command on a host:`);
    console.log(`  nsenter -a -t $(ps -eo pidns=,pid= | awk '$1 == ${namespace} { print $2; exit }') ip netns exec HOST env HOME=${labFolder}/HOST COMMAND`);
    console.log(`HYPERSPACE_PUBLIC_BOOTSTRAP=${this.bootstrap.join(',')}`);
    for (const host of this.#hosts) console.log(`  ${host.name.padEnd(16)}${host.address ?? ''}`);
    for (;;) await sleep(3600);
  }
}
