// kubo, the IPFS daemon. It stands in for the public DHT and its relays.
import { readFileSync, writeFileSync } from 'node:fs';
import { exec, until } from './system.mjs';

export class Kubo {
  constructor(host) {
    this.host = host;
    this.socket = `${host.folder}/kubo.sock`;
    this.env = { IPFS_PATH: `${host.folder}/ipfs`, IPFS_TELEMETRY: 'off', GOLOG_LOG_LEVEL: 'error,p2p-holepunch=debug' };
  }

  /** The TCP multiaddr, with the peer ID. */
  get address() {
    return `${this.host.multiaddr}/tcp/4001/p2p/${this.id}`;
  }

  /** Creates the repository. With `relays`, the node is a TCP-only client behind a router. Otherwise it is a DHT server and a relay. */
  async init({ rsa = false, relays, configure } = {}) {
    await this.host.exec(['ipfs', 'init', '--empty-repo', ...(rsa ? ['--algorithm', 'rsa', '--bits', '2048'] : [])], { env: this.env });
    const file = `${this.env.IPFS_PATH}/config`;
    const config = JSON.parse(readFileSync(file, 'utf8'));
    config.Bootstrap = [];
    config.AutoConf = { Enabled: false };
    config.AutoTLS = { Enabled: false };
    config.DNS = { Resolvers: {} };
    config.Routing = { Type: 'dht', DelegatedRouters: [] };
    config.Ipns.DelegatedPublishers = [];
    config.Discovery.MDNS.Enabled = false;
    config.Swarm.DisableNatPortMap = true;
    config.Addresses.API = `/unix${this.socket}`;
    config.Addresses.Gateway = [];
    // Without a forced reachability, a node of a small network becomes neither a relay nor a DHT server.
    config.Internal = { Libp2pForceReachability: relays ? 'private' : 'public' };
    if (relays) {
      config.Addresses.Swarm = ['/ip4/0.0.0.0/tcp/4001'];
      config.Swarm.Transports.Network = { QUIC: false, WebTransport: false, WebRTCDirect: false, Websocket: false };
      config.Swarm.RelayClient = { Enabled: true, StaticRelays: relays.map((relay) => relay.address) };
    }
    configure?.(config);
    writeFileSync(file, JSON.stringify(config));
    this.id = config.Identity.PeerID;
  }

  async start() {
    this.daemon = this.host.spawn('kubo', ['ipfs', 'daemon'], this.env);
    await this.daemon.until(`kubo on ${this.host.name} to start`, () => this.api('id'));
  }

  /** Disappears without closing any connection, as after a power failure. */
  async die() {
    await this.host.setCable(false);
    await this.daemon.stop();
  }

  /** Calls kubo's RPC API and returns the first JSON value of the response. */
  async api(path, ...args) {
    const query = new URLSearchParams(args.map((arg) => ['arg', arg]));
    const response = await exec(['curl', '-sS', '-m', '30', '-X', 'POST', '--unix-socket', this.socket, `http://localhost/api/v0/${path}?${query}`]);
    const result = JSON.parse(response.split('\n')[0]);
    if (result.Type === 'error') throw new Error(`kubo ${path}: ${result.Message}`);
    return result;
  }

  connect(address) {
    return this.api('swarm/connect', address);
  }

  /** Returns the remote multiaddrs of the open connections to a peer. */
  async connectionsTo(peerId) {
    const { Peers } = await this.api('swarm/peers');
    return (Peers ?? []).filter((peer) => peer.Peer === peerId).map((peer) => peer.Addr);
  }

  async isDirectlyConnectedTo(peerId) {
    return (await this.connectionsTo(peerId)).some((address) => !address.includes('/p2p-circuit'));
  }

  /** Waits until a node behind a router has a reservation and can punch. Returns its circuit address. */
  async circuitAddress() {
    return until(`kubo on ${this.host.name} to reserve and offer DCUtR`, async () => {
      const { Addresses, Protocols } = await this.api('id');
      return Protocols.includes('/libp2p/dcutr') && Addresses.find((address) => /^\/ip4\/11\.[\d.]+\/tcp\/4001\/p2p\/\w+\/p2p-circuit/.test(address));
    });
  }
}

/** Connects each node to every other node, and waits until their DHT routing tables are complete. */
export async function formDht(nodes) {
  await Promise.all(nodes.flatMap((node, index) => nodes.slice(0, index).map((other) => node.connect(other.address))));
  for (const node of nodes) {
    await until(`the routing table of ${node.host.name}`, async () => {
      const { Buckets } = await node.api('stats/dht', 'wan');
      return Buckets.flatMap((bucket) => bucket.Peers ?? []).length >= nodes.length - 1;
    });
  }
}
