// Usage: node compile.mjs FOLDER [--check]
// Compiles the folder's src/ with the pinned solc and writes each contract's {abi, bytecode} to its compiled/. With --check, fails if compiled/ is out of
// date instead of writing it.
import { readFileSync, readdirSync, writeFileSync, mkdirSync } from 'node:fs'
import { join, dirname } from 'node:path'
import solc from 'solc'

const root = process.argv[2]
const files = readdirSync(join(root, 'src')).filter(f => f.endsWith('.sol')).sort()
const input = {
  language: 'Solidity',
  sources: Object.fromEntries(files.map(f => [f, { content: readFileSync(join(root, 'src', f), 'utf8') }])),
  settings: {
    // Target Paris, which has no PUSH0, so that the bytecode also runs on chains without later upgrades.
    evmVersion: 'paris',
    viaIR: true,
    optimizer: { enabled: true, runs: 10000 },
    // Keep the bytecode independent of comments and paths.
    metadata: { bytecodeHash: 'none', appendCBOR: false },
    outputSelection: { '*': { '*': ['abi', 'evm.bytecode.object'] } },
  },
}
const output = JSON.parse(solc.compile(JSON.stringify(input)))
for (const e of output.errors ?? []) console.error(e.formattedMessage)
if (output.errors?.length) process.exit(1)

let differs = false
for (const file of files) {
  const name = file.replace('.sol', '')
  const { abi, evm } = output.contracts[file][name]
  const text = JSON.stringify({ abi, bytecode: '0x' + evm.bytecode.object }, null, 1) + '\n'
  const path = join(root, 'compiled', name + '.json')
  if (!process.argv.includes('--check')) {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
    console.log(`${name}: ${evm.bytecode.object.length / 2} bytes`)
  } else if (readFileSync(path, 'utf8') !== text) {
    console.error(`compiled/${name}.json is not what src/${file} compiles to; run: dotnet fsi build.fsx -- contracts`)
    differs = true
  }
}
process.exit(differs ? 1 : 0)
