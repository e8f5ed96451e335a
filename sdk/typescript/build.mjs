// Compiles src into dist/esm and dist/cjs.
import { execFileSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const here = new URL('.', import.meta.url)
rmSync(new URL('dist', here), { recursive: true, force: true })
for (const [folder, module] of [['esm', 'esnext'], ['cjs', 'commonjs']]) {
  const tsc = fileURLToPath(new URL('node_modules/typescript/bin/tsc', here))
  execFileSync(process.execPath, [tsc, '-p', fileURLToPath(here), '--module', module, '--outDir', `dist/${folder}`], { cwd: here, stdio: 'inherit' })
}
// Mark dist/cjs as CommonJS, because the package's own type is "module".
writeFileSync(new URL('dist/cjs/package.json', here), '{ "type": "commonjs" }\n')
