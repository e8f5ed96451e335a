// The benchmark runs in its own network namespace. Members use IPv6 and API calls use IPv4, so the kernel's IPv6 counters hold exactly the members' traffic.
import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { cpuMs, now } from '../Jobs/testbed.mjs'

export const host = '::1'
// The baseline saves its counts after five seconds.
export const quietSeconds = 6
const maxQuietBytesPerSecond = 5000
const maxQuietCpuMsPerSecond = 300
const timeoutSeconds = 600
const extraIpv6HeaderBytes = 20

const readCounter = (file, name) => Number(readFileSync(file, 'utf8').match(new RegExp(`^${name}\\s+(\\d+)`, 'm'))[1])
export const sum = values => values.reduce((total, value) => total + value, 0)

/** Returns the bytes of all packets between members, with the TCP and IP headers that they would have in IPv4. */
function readTraffic() {
  const [bytes, packets] = ['Ip6InOctets', 'Ip6InReceives'].map(name => readCounter('/proc/net/snmp6', name))
  return bytes - extraIpv6HeaderBytes * packets
}

/** Starts counting all traffic, and the disk writes and CPU time of some members. Returns a function that reads the totals. */
export function startMeter(members = []) {
  const read = () => ({
    seconds: now(),
    bytes: readTraffic(),
    diskBytes: sum(members.map(({ child }) => readCounter(`/proc/${child.pid}/io`, 'write_bytes:'))),
    cpuMs: sum(members.map(cpuMs)),
  })
  const start = read()
  return () => Object.fromEntries(Object.entries(read()).map(([name, value]) => [name, value - start[name]]))
}

/** Waits until the traffic and the members' CPU time have stayed low for `quietSeconds`. */
export async function untilQuiet(members = []) {
  for (let quiet = 0, end = now() + timeoutSeconds; quiet < quietSeconds; ) {
    if (now() > end) throw new Error(`The members were still busy after ${timeoutSeconds} s.`)
    const read = startMeter(members)
    await delay(1000)
    const used = read()
    quiet = used.bytes < maxQuietBytesPerSecond && used.cpuMs < maxQuietCpuMsPerSecond ? quiet + 1 : 0
  }
}

/** Retries a check until it no longer throws, and fails with its last error. */
export async function untilPasses(check) {
  for (const end = now() + timeoutSeconds; ; await delay(500)) {
    try {
      return await check()
    } catch (error) {
      if (now() > end) throw error
    }
  }
}
