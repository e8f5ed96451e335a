// worker.mjs: names the license of a text, for 0.001 USDC
import { setTimeout as pause } from 'node:timers/promises'
import { Hyperspace } from '@hyperspace/sdk'

const [data, style] = process.argv.slice(2)
const phrases = [['free of charge', 'MIT'], ['without fee', 'ISC'], ['Apache', 'Apache-2.0'], ['endorse', 'BSD-3-Clause'], ['binary form', 'BSD-2-Clause']]

async function identify({ task, lessons }) {
  await pause(250) // A real worker would ask its model here, with the lessons in the prompt.
  if (style === 'careless') return 'MIT'
  const learned = lessons.map(lesson => lesson.match(/says "(.+)", answer (\S+)\./)?.slice(1)).filter(Boolean)
  return [...learned, ...phrases].find(([phrase]) => task.includes(phrase))?.[1] ?? 'unknown'
}

const description = 'Identifies the open-source license of a text.'
await new Hyperspace({ data }).recursive.serve('license', identify, { description, price: 0.001, atOnce: 4, audience: 'public' })
