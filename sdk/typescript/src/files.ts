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

/** Returns the links and the files that a result embeds for a model, up to 3 MB. A task's `files` has all its files. */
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

function nameIn(uri: string | undefined): string | undefined {
  // A URI with the scheme "ni" holds a hash instead of a name.
  return uri === undefined || uri.startsWith('ni:') ? undefined : unescape(uri.split(/[?#]/)[0]!.split(/[/:]/).at(-1)!)
}

// Unlike decodeURIComponent, this accepts a malformed escape.
function unescape(text: string): string {
  return new URLSearchParams(`name=${text.replace(/[+&]/g, encodeURIComponent)}`).get('name')!
}
