// The topology: one bridge as the internet, public hosts on it, and routers with a LAN behind them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Daemon, exec, labFolder } from './system.mjs';

// libp2p does not treat documentation ranges as public, and its DHT accepts only three peers per /16. So each host gets its own 11.N.0.0/16.
const gateway = { 4: '11.0.0.1', 6: '2d00::1' };
export const dnsAddress = '11.0.0.53';
let allocated = 0;
let ports = 0;

function allocateAddresses() {
  const n = allocated++;
  return { 4: `11.${1 + (n % 250)}.${Math.floor(n / 250)}.2`, 6: `2d00:${n + 1}::2`, lanPrefix: `2e00:${n + 1}::` };
}

const ipBatch = (prefix, commands) => exec([...prefix, 'ip', '-batch', '-'], { input: `${commands.join('\n')}\n` });
const setKernel = (prefix, settings) =>
  exec([...prefix, 'bash', '-ec', Object.entries(settings).map(([key, value]) => `echo ${value} > /proc/sys/net/${key}`).join('\n')]);

/** Makes new IPv6 addresses usable immediately. Does nothing on a kernel without IPv6. */
async function skipDuplicateAddressDetection(prefix) {
  if (existsSync('/proc/sys/net/ipv6')) await setKernel(prefix, { 'ipv6/conf/default/accept_dad': 0 });
}

/** Creates the bridge. Its gateway routes the homes' IPv6 prefixes and drops all other packets, so a stray packet leaves its host and can be counted. */
export async function createInternet() {
  await setKernel([], { 'ipv4/ip_forward': 0 });
  await skipDuplicateAddressDetection([]);
  await ipBatch([], ['link set lo up', 'link add name internet type bridge mcast_snooping 0', `addr add ${gateway[4]}/8 dev internet`, 'link set internet up']);
}

/** A network namespace with one interface, eth0. */
export class Host {
  /** The host's IPv4 address, or its IPv6 address if it has no other. */
  address;
  /** The router in front of the host, or undefined for a public host. */
  router;
  #daemons = [];
  #counters = 0;
  #uplink;

  constructor(name, family) {
    this.name = name;
    this.family = family;
    this.folder = `${labFolder}/${name}`;
    this.enter = ['nsenter', `--net=/run/netns/${name}`];
  }

  /** The address that other hosts on the internet see. */
  get publicAddress() {
    return this.router && this.family === 4 ? this.router.address : this.address;
  }

  /** The start of a multiaddr for this host, such as /ip4/11.1.0.2. */
  get multiaddr() {
    return `/ip${this.family}/${this.address}`;
  }

  exec(command, options) {
    return exec([...this.enter, ...command], { ...options, env: { HOME: this.folder, ...options?.env } });
  }

  /** Starts a background process that logs to NAME.log in the host's folder. */
  spawn(name, command, env) {
    const daemon = new Daemon([...this.enter, ...command], `${this.folder}/${name}.log`, { HOME: this.folder, ...env });
    this.#daemons.push(daemon);
    return daemon;
  }

  ip(...commands) {
    return ipBatch(this.enter, commands);
  }

  nft(rules) {
    return this.exec(['nft', '-f', '-'], { input: rules });
  }

  /** Counts the traffic that the host sends and that matches an nftables expression. Returns a function that reads `{ packets, bytes }`. */
  async countSent(match) {
    const table = `counter${this.#counters++}`;
    await this.nft(`table inet ${table} { counter sent {}; chain output { type filter hook output priority 0; ${match} counter name sent; }; }`);
    return async () => {
      const { nftables } = JSON.parse(await this.exec(['nft', '--json', 'list', 'counter', 'inet', table, 'sent']));
      return nftables.find((entry) => entry.counter).counter;
    };
  }

  /** Returns whether the kernel has an established TCP connection to an IP address. */
  async isConnectedTo(address) {
    return (await this.exec(['ss', '-Htn', 'state', 'established', 'dst', `[${address}]`])) !== '';
  }

  /** Returns a TCP server that listens on this host's loopback address but runs in the lab's process. */
  async listen() {
    const script = `const server = net.createServer().listen(0, '127.0.0.1', () => process.send('', server, () => server.close(() => process.disconnect())))`;
    const child = spawn(this.enter[0], [...this.enter.slice(1), process.execPath, '-e', script], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    const [[, server]] = await Promise.all([once(child, 'message'), once(child, 'exit')]);
    return server;
  }

  /** Creates the namespace. */
  async create() {
    mkdirSync(this.folder, { recursive: true });
    await exec(['ip', 'netns', 'add', this.name]);
    await this.ip('link set lo up');
    // Most machines slow down on loss. This kernel may default to BBR, which does not.
    await setKernel(this.enter, { 'ipv4/tcp_congestion_control': 'reno' });
    if (this.family === 6) await skipDuplicateAddressDetection(this.enter);
  }

  /** Connects eth0 to the internet bridge. Without `address`, the host gets a new one. */
  async joinInternet(address) {
    const addresses = allocateAddresses();
    this.address = address ?? addresses[this.family];
    if (this.family === 6) {
      await setKernel([], { 'ipv6/conf/all/forwarding': 1 });
      await ipBatch([], [`addr replace ${gateway[6]}/16 dev internet`]);
    }
    await this.plugInto([], 'internet', `${this.address}/${this.family === 4 ? 8 : 16}`, gateway[this.family]);
    // The real internet carries no multicast, so mDNS must not connect public hosts.
    await this.nft('table inet internet { chain input { type filter hook input priority -1; iifname "eth0" udp dport { 1900, 5353 } drop; }; }');
    return addresses;
  }

  /** Connects eth0 to a bridge in the namespace that `enter` selects, replacing any earlier link. */
  async plugInto(enter, bridge, cidr, via) {
    if (this.#uplink) await this.ip('link del eth0');
    const port = `port${ports++}`;
    this.#uplink = { enter, port };
    await ipBatch(enter, [`link add name ${port} type veth peer name eth0 netns ${this.name}`, `link set ${port} master ${bridge} up`]);
    await this.ip(`addr add ${cidr} dev eth0`, 'link set eth0 up', `route add default via ${via}`);
  }

  /** Gives the link of a public host or router a round-trip time in seconds, and a share of lost packets in each direction. */
  async degradeLink({ roundTrip, loss }) {
    const { port } = this.#uplink;
    const [bridge, near, far] = ['bridge', 'near', 'far'].map((name) => `${port}${name}`);
    await ipBatch([], [`link add name ${bridge} up type bridge`, `tuntap add ${near} mode tap`, `tuntap add ${far} mode tap`]);
    await ipBatch([], [`link set ${port} master ${bridge}`, `link set ${near} master ${bridge} up`, `link set ${far} master internet up`]);
    const wire = ['python3', fileURLToPath(new URL('wire.py', import.meta.url)), near, far, `${roundTrip / 2}`, `${loss}`];
    this.#daemons.push(new Daemon(['nice', '-n', '-10', ...wire], `${this.folder}/wire.log`));
  }

  /** Pulls or reconnects the cable at its far end. The host keeps its addresses and routes, and sends no FIN or RST. */
  setCable(connected) {
    return ipBatch(this.#uplink.enter, [`link set ${this.#uplink.port} ${connected ? 'up' : 'down'}`]);
  }

  async remove() {
    await Promise.all(this.#daemons.map((daemon) => daemon.stop()));
    // A peer that was started with --detach is not among the daemons.
    await exec(['bash', '-c', `kill -KILL $(ip netns pids ${this.name})`], { check: false });
    await exec(['ip', 'netns', 'del', this.name]);
  }
}

/** A home or office router: eth0 faces the internet, and the bridge `lan` has the hosts. */
export class Router extends Host {
  /** The router's address on its LAN. */
  lanAddress;
  #lanPrefix;
  #hosts = 0;

  /** See `Lab.router` for the options. */
  async configure({ symmetric = false, uplink = true, forward = true, subnet = '192.168.1' }) {
    const addresses = uplink ? await this.joinInternet() : undefined;
    this.#lanPrefix = this.family === 4 ? `${subnet}.` : (addresses?.lanPrefix ?? 'fd00:1::');
    this.lanAddress = `${this.#lanPrefix}1`;
    await this.ip('link add name lan type bridge mcast_snooping 0', `addr add ${this.#cidr(this.lanAddress)} dev lan`, 'link set lan up');
    if (!uplink) return;

    await setKernel(this.enter, this.family === 4 ? { 'ipv4/ip_forward': 1 } : { 'ipv6/conf/all/forwarding': 1 });
    if (this.family === 6) await ipBatch([], [`route add ${this.#lanPrefix}/64 via ${this.address}`]);
    // The input chain matters: a router that answers an early SYN with RST defeats hole punching on a network without delay.
    await this.nft(`
      table ip nat {
        chain postrouting { type nat hook postrouting priority srcnat; oifname "eth0" masquerade ${symmetric ? 'fully-random' : ''}; }
      }
      table inet filter {
        chain forward {
          type filter hook forward priority 0; policy drop;
          ct state established,related accept
          ct status dnat accept
          iifname "lan" ${forward ? '' : 'oifname "lan"'} accept
        }
        chain input {
          type filter hook input priority 0;
          meta l4proto ipv6-icmp accept
          iifname "eth0" ct state established,related accept
          iifname "eth0" drop
        }
        # On the internet, a dial to a dead host usually times out. Here, the failed ARP request would report it early.
        chain output {
          type filter hook output priority 0;
          icmp type destination-unreachable drop
          icmpv6 type destination-unreachable drop
        }
      }`);
  }

  /** Connects a host to the LAN and gives it a new address. A host that was on another network moves here. */
  async attach(host) {
    host.router = this;
    host.address = `${this.#lanPrefix}${10 + this.#hosts++}`;
    await host.plugInto(this.enter, 'lan', this.#cidr(host.address), this.lanAddress);
  }

  /** Gives an IPv4 router a new public address, as a provider does. The hosts behind it get no signal. */
  async changeAddress() {
    await this.joinInternet();
    await this.forgetConnections();
  }

  /** Empties the NAT table. */
  forgetConnections() {
    return this.exec(['conntrack', '--flush']);
  }

  #cidr(address) {
    return `${address}/${this.family === 4 ? 24 : 64}`;
  }
}
