// Usage: node serve.mjs WORKER PORT. Bundles a Worker as Wrangler does, and serves it in workerd without Node.js APIs.
// The Worker receives HYPERSPACE_URL and HYPERSPACE_TOKEN, and trusts the certificate in SSL_CERT_FILE.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { build } from 'esbuild'

const [worker, port] = process.argv.slice(2)
await build({ entryPoints: [worker], outfile: 'worker.bundle.js', bundle: true, format: 'esm', conditions: ['workerd', 'worker', 'browser'] })
const bindings = ['HYPERSPACE_URL', 'HYPERSPACE_TOKEN'].map(name => `(name = "${name}", fromEnvironment = "${name}")`)
const certificate = JSON.stringify(readFileSync(process.env.SSL_CERT_FILE, 'utf8'))
writeFileSync(
  'worker.capnp',
  `using Workerd = import "/workerd/workerd.capnp";
  const config :Workerd.Config = (
    services = [
      (name = "main", worker = (modules = [(name = "main", esModule = embed "worker.bundle.js")], compatibilityDate = "2025-01-01", bindings = [${bindings}])),
      (name = "internet", network = (allow = ["local", "private"], tlsOptions = (trustedCertificates = [${certificate}]))),
    ],
    sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")],
  );`,
)
execFileSync(createRequire(import.meta.url)('workerd').default, ['serve', 'worker.capnp'], { stdio: 'inherit' })
