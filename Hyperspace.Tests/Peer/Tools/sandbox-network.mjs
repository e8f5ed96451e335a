// Prints the targets that an imported MCP server can reach. SandboxNetworkTests runs this script in an empty network namespace.
import { execFile, execFileSync } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'

const [, script, role, data, ...peer] = process.argv
const remote = { internet: '11.0.0.1', lan: '10.1.2.3', linkLocal: '169.254.169.254', ipv6: 'fd11::1' }
const hosts = { ...remote, own: '12.0.0.1', subnet: '12.0.0.2', loopback: '127.0.0.1', gateway: '192.0.2.2', mapped: '::ffff:10.1.2.3' }
const shell = command => execFileSync('sh', ['-c', `PATH=$PATH:/usr/sbin; ${command}`])

async function findReachable() {
  shell('nft flush ruleset 2>/dev/null || true')
  const [named] = await new Resolver().resolve4('intranet.test')
  const targets = Object.entries({ ...hosts, named }).map(([name, host]) => [name, { host, port: 8001 }])
  targets.push(['otherPort', { host: '127.0.0.1', port: 8002 }], ['abstract', { path: '\0service' }])
  const reached = await Promise.all(targets.map(([name, target]) => once(connect(target), 'data').then(() => [name], () => [])))
  return reached.flat().join(' ')
}

if (role === 'server') {
  for await (const line of createInterface({ input: process.stdin })) {
    const { id, method, params } = JSON.parse(line)
    const result =
      method === 'initialize' ? { protocolVersion: params.protocolVersion, capabilities: { tools: {} }, serverInfo: { name: 'net', version: '1' } }
      : method === 'tools/call' ? { content: [{ type: 'text', text: await findReachable() }] }
      : { tools: [{ name: 'reach', description: 'Lists the reachable targets.', inputSchema: { type: 'object' } }] }
    if (id !== undefined) console.log(JSON.stringify({ jsonrpc: '2.0', id, result }))
  }
} else {
  // A local route makes an address answer without making it an address of this machine.
  writeFileSync(`${data}/resolv.conf`, 'nameserver 127.0.0.53\n')
  shell(`mount --bind ${data}/resolv.conf /etc/resolv.conf && ip link set lo up && ip addr add 12.0.0.1/24 dev lo && ip addr add ${remote.ipv6} dev lo`)
  for (const address of [remote.internet, remote.lan, remote.linkLocal]) shell(`ip route add local ${address} dev lo`)
  for (const address of [8001, 8002, '\0service']) createServer(socket => socket.end('hello')).listen(address).unref()
  const dns = createSocket('udp4', (query, from) => {
    const question = query.subarray(12, query.indexOf(0, 12) + 5)
    const [header, answer] = ['81800001000100000000', 'c00c000100010000003c00040a010203'].map(hex => Buffer.from(hex, 'hex'))
    dns.send([query.subarray(0, 2), header, question, answer], from.port, from.address)
  })
  dns.bind(53, '127.0.0.53').unref()

  // Without the device, slirp4netns cannot start.
  if (role === 'unavailable') shell('mount -t tmpfs none /dev/net')
  const env = { ...process.env, HYPERSPACE_DATA: `${data}/peer`, HYPERSPACE_NETWORK: 'off' }
  const cli = async (...args) => (await promisify(execFile)(peer[0], [...peer.slice(1), ...args], { env })).stdout
  const reach = async (...options) => {
    const imported = await cli('tools', 'import', '--json', '--yes', '--tool', 'reach', ...options, '--', process.execPath, script, 'server')
    return JSON.parse(await cli('invoke', JSON.parse(imported).toolIds[0], '{}', '--json')).content
  }
  const grants = role === 'unavailable' ? ['--allow-host', '*'] : ['--allow-host', 'localhost:8001', '--allow-host', remote.lan]
  await cli('start', '--detach')
  try {
    for (const options of [[], ['--audience', 'public'], ['--audience', 'public', ...grants]]) {
      console.log(await reach(...options).catch(error => `${error.stderr}${error.stdout}`.replaceAll('\n', ' ')))
    }
  } finally {
    await cli('stop')
  }
}
