// Usage: node bundle.mjs SCRIPT OUTPUT. Writes a script and the modules that it imports into one file.
import { renameSync } from 'node:fs'
import { build } from 'esbuild'

const [script, output] = process.argv.slice(2)
const outfile = `${output}.${process.pid}`
await build({
  entryPoints: [script],
  outfile,
  bundle: true,
  platform: 'node',
  format: 'esm',
  minifyWhitespace: true,
  lineLimit: 160,
  // Resolve the same files as Node.js does.
  conditions: [],
  // jsdom reads files next to its modules. The MCP SDK is an optional dependency of mppx and is not installed.
  external: ['jsdom', '@modelcontextprotocol/sdk'],
  banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url);" }
})

// Another test process may be reading the previous bundle.
renameSync(outfile, output)
