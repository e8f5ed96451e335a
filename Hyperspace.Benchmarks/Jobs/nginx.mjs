import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Returns the nginx configuration of the cluster guide. */
export const readGuideSite = () => /```nginx\n(.*?)```/s.exec(readFileSync(new URL('../../docs/guides/cluster.md', import.meta.url), 'utf8'))[1]

/** Starts nginx with a site in the guide's format, and returns the path of its self-signed certificate. */
export async function startNginx(bed, site) {
  const key = ['-newkey', 'rsa:2048', '-nodes', '-keyout', 'privkey.pem']
  const subject = ['-subj', '/CN=peer', '-addext', 'subjectAltName=IP:127.0.0.1']
  execFileSync('openssl', ['req', '-x509', ...key, ...subject, '-out', 'fullchain.pem'], { cwd: bed.folder, stdio: 'pipe' })
  writeFileSync(join(bed.folder, 'nginx.conf'), `daemon off; worker_processes 2; pid nginx.pid; events {} http { access_log off; ${site} }`)
  await bed.spawn('nginx', 'nginx', ['-p', bed.folder, '-c', 'nginx.conf', '-e', 'stderr'], { stopSignal: 'SIGTERM' })
  return join(bed.folder, 'fullchain.pem')
}
