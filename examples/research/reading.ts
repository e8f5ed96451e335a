// The agents' logic: a few fixed rules instead of a language model. Replace them with your own.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** A docs-search result. */
export interface Passage {
  file: string
  heading: string
}

/** A section of a document. */
export interface Page extends Passage {
  text: string
}

/** An answer composed of quotes, with their sources. */
export interface Answer {
  answer: string
  sources: { file: string; heading: string; quote: string }[]
}

/** Returns the top section from each of the top three documents. */
export function bestOf(passages: Passage[]): Passage[] {
  return passages.filter(({ file, heading }, i) => heading && passages.findIndex(other => other.file === file) === i).slice(0, 3)
}

/** Answers with the two sentences that best match the question's words. Rare words have more weight. */
export function answerOf({ question, pages }: { question: string; pages: Page[] }): Answer {
  const sentences = pages.flatMap(({ text, ...page }) => sentencesOf(text).map(quote => ({ ...page, quote, stems: stemsOf(quote) })))
  const weight = (stem: string) => 1 / sentences.filter(({ stems }) => stems.has(stem)).length
  const score = ({ stems }: { stems: Set<string> }) => [...stemsOf(question)].filter(stem => stems.has(stem)).reduce((sum, stem) => sum + weight(stem), 0)
  const best = sentences.sort((one, other) => score(other) - score(one)).slice(0, 2)
  return { answer: best.map(({ quote }) => quote).join(' '), sources: best.map(({ file, heading, quote }) => ({ file, heading, quote })) }
}

/** Returns the quotes that do not appear in their source documents. */
export function misquoted({ sources }: Answer, docs: string): string[] {
  return sources.filter(({ file, quote }) => !onOneLine(readFileSync(join(docs, file), 'utf8')).includes(quote)).map(({ quote }) => quote)
}

const onOneLine = (text: string) => text.replace(/\s+/g, ' ')
const sentencesOf = (text: string) => onOneLine(text).split(/(?<=[.?!]) /).filter(sentence => /^[A-Z][^|{}]{20,}[.?!]$/.test(sentence))
const stemsOf = (text: string) => new Set((text.toLowerCase().match(/[a-z]{4,}/g) ?? []).map(word => word.slice(0, 5)))
