/** A file or a link in the result of a tool or task. */
export interface ResultFile {
  /** The file's contents. Undefined for a link. */
  data: Uint8Array | undefined
  /** The media type, if it is known. */
  mimeType: string | undefined
  /** The file name without any folder, if it is known. */
  name: string | undefined
  /** The URL of a link. Undefined for a file. */
  link: string | undefined
}

const stringOf = (value: unknown) => (typeof value === 'string' ? value : undefined)

/** Returns the files and links in the result of a tool or task. */
export function filesOf(result: { blocks: readonly unknown[] }): ResultFile[] {
  return (result.blocks as Record<string, unknown>[]).flatMap<ResultFile>(block => {
    const file = (block.resource ?? block) as Record<string, unknown>
    const [uri, text] = [stringOf(file.uri), stringOf(file.text)]
    const found = { mimeType: stringOf(file.mimeType), name: (stringOf(block.name) ?? nameIn(uri))?.split(/[/\\]/).at(-1) }
    if (block.type === 'resource_link') return [{ ...found, data: undefined, link: uri }]
    if (block.type !== 'resource' && block.type !== 'image' && block.type !== 'audio') return []
    return [{ ...found, data: text === undefined ? Buffer.from(stringOf(file.blob ?? file.data) ?? '', 'base64') : Buffer.from(text), link: undefined }]
  })
}

/** Converts a function's result to MCP content blocks if it is a file, a link, or an array of these and strings. Otherwise returns undefined. */
export async function blocksOf(result: unknown): Promise<object[] | undefined> {
  const parts = [result].flat().map(part => (part instanceof Uint8Array ? new Blob([part]) : part))
  // Beside JSON data, a URL is serialized as a string.
  const hasLinks = parts.some(part => part instanceof URL) && parts.every(part => part instanceof URL || typeof part === 'string')
  if (!hasLinks && !parts.some(part => part instanceof Blob)) {
    // Serializing throws for a file that is nested in data.
    JSON.stringify(result, (_, value) => (value instanceof Blob ? rejectMixed() : value))
    return undefined
  }
  return Promise.all(parts.map(blockOf))
}

function rejectMixed(): never {
  throw new TypeError('A result cannot mix files and JSON data. Return a file, or an array of files and strings.')
}

async function blockOf(part: unknown): Promise<object> {
  if (typeof part === 'string') return { type: 'text', text: part }
  if (part instanceof URL) return { type: 'resource_link', uri: part.href, name: nameIn(part.href) || part.host }
  const file: Blob & { name?: string } = part instanceof Blob ? part : rejectMixed()
  const [uri, mimeType] = [`file:///${encodeURIComponent(file.name ?? 'result')}`, file.type || 'application/octet-stream']
  return { type: 'resource', resource: { uri, mimeType, blob: Buffer.from(await file.arrayBuffer()).toString('base64') } }
}

function nameIn(uri: string | undefined): string | undefined {
  // A URI with the scheme "ni" holds a hash instead of a name.
  return uri === undefined || uri.startsWith('ni:') ? undefined : unescape(uri.split(/[?#]/)[0]!.split(/[/:]/).at(-1)!)
}

// Unlike decodeURIComponent, this accepts a malformed escape.
function unescape(text: string): string {
  return new URLSearchParams(`name=${text.replace(/[+&]/g, encodeURIComponent)}`).get('name')!
}
