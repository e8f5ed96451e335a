// The kinds of content, in a form that belongs to no protocol. A provider sends this form, and a client must receive it unchanged.
import { createRequire } from 'node:module'

const text = 'Grüße 👋\n  "quoted" <b> \\ \n'
const data = { total: 1250.5, items: ['ä', null, { paid: false }] }
const lines = Array.from({ length: 4000 }, (_, i) => `${i},Line ${i} of the report.\n`).join('')
const everyByte = Buffer.from(Array.from({ length: 256 }, (_, i) => i))
const pdf = { mimeType: 'application/pdf', base64: Buffer.concat([Buffer.from('%PDF-1.7\n'), everyByte]).toString('base64') }

export const question = 'Which city?'
export const answer = 'Oslo'
export const kinds = {
  text: { text },
  'long text': { text: lines },
  data: { data },
  file: { files: [pdf] },
  'long text file': { files: [{ mimeType: 'text/csv', base64: Buffer.from(lines).toString('base64') }] },
  link: { links: [`https://files.example/report.pdf?signature=${'0123456789'.repeat(40)}`] },
  'text and data': { text, data },
  'text, data and file': { text, data, files: [pdf] },
  question: { asked: question, text: `Booked ${answer}.` },
}

/** Loads a package from one of the sibling folders, which pin the official SDKs. */
export const load = (folder, name) => createRequire(new URL(`../${folder}/`, import.meta.url))(name)
