// Checks the format, the lint rules and the types of Python, TypeScript and JavaScript. With --fix, it formats and applies the safe fixes instead.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'

const ruffVersion = '0.16.9'
const here = '.ci/lint'
const pyright = 'Hyperspace.Tests/Support/Interop/js/pyright'
const sdk = 'sdk/typescript'
const generated = /^(Hyperspace\.Host\/Endpoints\/Dashboard\/files|sdk\/python\/hap_sdk\/_sync)\//
const tests = /^Hyperspace\.Tests\/|\/tests?\//
const fixes = process.argv.includes('--fix')

process.chdir(join(import.meta.dirname, '../..'))
const older = new Set(readFileSync(`${here}/older-files`, 'utf8').split('\n'))
const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { encoding: 'utf8' }).split('\0')
const files = listed.filter(file => !older.has(file) && !generated.test(file) && existsSync(file))
const python = files.filter(file => /\.pyi?$/.test(file))
const scripts = files.filter(file => /\.[cm]?[jt]sx?$/.test(file))

function check(problem, command, ...args) {
  if (spawnSync(command, args, { stdio: 'inherit', shell: command === 'npm' && process.platform === 'win32' }).status === 0) return true
  console.error(problem)
  process.exitCode = 1
  return false
}

function install(folder) {
  const [locked, installed] = ['package-lock.json', 'node_modules/.package-lock.json'].map(file => statSync(join(folder, file), { throwIfNoEntry: false }))
  if (!locked || installed?.mtimeMs >= locked.mtimeMs) return
  if (!check(`The packages of ${folder} could not be installed.`, 'npm', '--prefix', folder, 'ci', '--no-audit', '--no-fund', '--ignore-scripts'))
    process.exit()
}

function findRuff() {
  const prefix = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'hyperspace', `ruff-${ruffVersion}`)
  const cached = join(prefix, 'bin', 'ruff')
  const found = ['ruff', cached].find(ruff => spawnSync(ruff, ['--version'], { encoding: 'utf8' }).stdout?.trim() === `ruff ${ruffVersion}`)
  const problem = `Ruff could not be installed with micromamba. Run: pip install ruff==${ruffVersion}`
  if (!found && !check(problem, 'micromamba', 'create', '-q', '-y', '-p', prefix, '-c', 'conda-forge', `ruff=${ruffVersion}`)) process.exit()
  return found ?? cached
}

function findProject(file) {
  const folder = dirname(file)
  if (existsSync(join(folder, 'tsconfig.json'))) return folder
  return folder === '.' ? undefined : findProject(folder)
}

function lint() {
  const remedy = 'Run: dotnet fsi build.fsx -- format'
  const [ruff, ruffOptions] = [findRuff(), ['--quiet', '--no-cache', '--config', `${here}/ruff.toml`, ...python]]
  check('Ruff found problems.', ruff, 'check', ...(fixes ? ['--fix'] : []), ...ruffOptions)
  check(`Python is not formatted. ${remedy}`, ruff, 'format', ...(fixes ? [] : ['--check']), ...ruffOptions)

  install(here)
  const ox = name => ['node', `${here}/node_modules/${name}/bin/${name}`, '--config', `${here}/${name}.json`]
  check('oxlint found problems.', ...ox('oxlint'), ...(fixes ? ['--fix'] : []), ...scripts)
  check(`TypeScript or JavaScript is not formatted. ${remedy}`, ...ox('oxfmt'), fixes ? '--write' : '--list-different', ...scripts)
}

function checkTypeScript() {
  // The other projects use the SDK's compiler and declarations.
  install(sdk)
  if (!check('The TypeScript SDK has type errors.', 'node', `${sdk}/build.mjs`)) return
  const tsc = `${sdk}/node_modules/typescript/bin/tsc`
  const sources = scripts.filter(file => /\.[cm]?tsx?$/.test(file) && !tests.test(file))
  let compiled = ''
  for (const project of new Set(['Hyperspace.Host/dashboard', ...sources.flatMap(file => findProject(file) ?? [])])) {
    install(project)
    check(`${project} has type errors.`, 'node', tsc, '--noEmit', '--project', project)
    compiled += spawnSync('node', [tsc, '--listFilesOnly', '--project', project], { encoding: 'utf8' }).stdout
  }
  for (const file of sources.filter(source => !compiled.includes(resolve(source).replaceAll('\\', '/')))) {
    console.error(`The types of ${file} are not checked. Include it in a tsconfig.json.`)
    process.exitCode = 1
  }
}

function checkPython() {
  install(pyright)
  const command = ['node', `${pyright}/node_modules/pyright/index.js`, '--project']
  check('The Python SDK has type errors.', ...command, 'sdk/python')
  const others = python.filter(file => !file.startsWith('sdk/python/hap_sdk/') && !tests.test(file))
  if (others.length > 0) check('Python has type errors.', ...command, `${here}/pyright.json`, ...others)
}

lint()
if (!fixes) {
  checkTypeScript()
  checkPython()
}
