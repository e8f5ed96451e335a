// Compiles src into dist/esm and dist/cjs.
import { execFileSync, execSync } from 'node:child_process'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const here = new URL('.', import.meta.url)
// npm runs this script when it installs the package from a folder, but installs no development dependencies first.
if (!existsSync(new URL('node_modules/typescript', here))) {
  execSync('npm ci --include=dev --ignore-scripts --no-audit --no-fund', { cwd: here, stdio: 'inherit' })
}
rmSync(new URL('dist', here), { recursive: true, force: true })
for (const [folder, module] of [['esm', 'esnext'], ['cjs', 'commonjs']]) {
  const tsc = fileURLToPath(new URL('node_modules/typescript/bin/tsc', here))
  execFileSync(process.execPath, [tsc, '-p', fileURLToPath(here), '--module', module, '--outDir', `dist/${folder}`], { cwd: here, stdio: 'inherit' })
}
// Mark dist/cjs as CommonJS, because the package's own type is "module".
const commonjs = { type: 'commonjs', imports: { '#node': { node: './node.js', default: './web.js' } } }
writeFileSync(new URL('dist/cjs/package.json', here), JSON.stringify(commonjs))
