// audit.mjs: checks that the license file of each package in a folder matches its package.json
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { Hyperspace } from '@hyperspace/sdk'

const [data, folder] = process.argv.slice(2)
const read = path => readFileSync(`${folder}/${path}`, 'utf8').replace(/\s+/g, ' ')
const findLicense = name => [`${name}/LICENSE`, `${name}/LICENSE.md`].find(path => existsSync(`${folder}/${path}`))
const packages = readdirSync(folder).filter(findLicense)

const hyperspace = new Hyperspace({ data })
const session = await hyperspace.state.begin({ budget: { max: 0.5 } })
const started = Date.now()
const results = await Promise.all(packages.map(name =>
  hyperspace.recursive.run({ task: read(findLicense(name)), taskType: 'license', audience: 'public', shareLessons: true, sessionId: session.id })))
const seconds = (Date.now() - started) / 1000

const mismatches = []
for (const [i, { taskId, output }] of results.entries()) {
  const { license } = JSON.parse(read(`${packages[i]}/package.json`))
  await hyperspace.recursive.rate({ taskId, reward: output === license ? 1 : 0 })
  if (output !== license) mismatches.push(`${packages[i]} declares ${license}, but the worker answered ${output}`)
}
const { budget } = await hyperspace.state.end(session.id)
const workers = new Set(results.map(result => result.steps[0].worker))
console.log(mismatches.slice(0, 8).join('\n'))
console.log(`${packages.length - mismatches.length} of ${packages.length} match. Workers: ${workers.size}. Time: ${seconds.toFixed(1)} s. Cost: ${budget.spent} USDC.`)
