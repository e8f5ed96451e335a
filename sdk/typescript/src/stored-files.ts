import { writeStream } from '#node'
import type { CallOptions, FilePiece, WrittenFile } from './api.js'
import type { Connection } from './connection.js'

const pieceBytes = 360 * 1024
const maxUploadRetries = 2
const maxDepth = 64
const readStreams = new WeakSet<object>()
const connections = new WeakMap<StoredFile, Connection>()

/** The contents of a file: a `File`, a `Blob`, bytes, or a stream such as `createReadStream(path)`. */
export type FileSource = Blob | Uint8Array | AsyncIterable<Uint8Array>

/** The description of a file. The peer derives a missing media type from the name. */
export interface FileOptions extends CallOptions {
  name?: string | undefined
  mimeType?: string | undefined
}

/** A file in JSON. */
export interface FileReference {
  /** The SHA-256 hash of the contents, in hex. */
  readonly $file: string
  /** The size in bytes. */
  readonly size: number
  readonly mimeType?: string | undefined
  /** The name that the sender chose. Never use it as a path. */
  readonly name?: string | undefined
}

/** Methods for files. A `FileSource` or a `StoredFile` can stand anywhere in the input or output of a task or tool. */
export interface FilesApi {
  /** Stores a path's file, bytes or a stream on the peer, so that many calls can use one upload. */
  upload(source: string | FileSource, options?: FileOptions): Promise<StoredFile>
  /** Returns the file for a reference that your program has saved as JSON. Never pass a reference from untrusted text. */
  open(reference: FileReference): StoredFile
}

/** A file on the peer. Passing it to a task or tool copies no bytes through this program. */
export class StoredFile implements FileReference {
  readonly $file: string
  readonly size: number
  readonly mimeType: string | undefined
  readonly name: string | undefined

  constructor(connection: Connection, { $file, size, mimeType, name }: FileReference) {
    this.$file = $file
    this.size = size
    this.mimeType = mimeType
    this.name = name
    connections.set(this, connection)
  }

  /** Yields the contents in pieces. */
  async *stream(options?: CallOptions): AsyncGenerator<Uint8Array, void> {
    for (let offset = 0; offset < this.size; ) {
      const piece = fromBase64(((await connections.get(this)!.call('files.read', { file: this, offset }, options)) as FilePiece).data)
      offset += piece.length
      yield piece
    }
  }

  /** Returns the contents. */
  async bytes(options?: CallOptions): Promise<Uint8Array> {
    const bytes = new Uint8Array(this.size)
    let offset = 0
    for await (const piece of this.stream(options)) {
      bytes.set(piece, offset)
      offset += piece.length
    }
    return bytes
  }

  /** Returns the contents, decoded as UTF-8. */
  async text(options?: CallOptions): Promise<string> {
    return new TextDecoder().decode(await this.bytes(options))
  }

  /** Writes the contents to a path, and replaces any file there. */
  save(path: string, options?: CallOptions): Promise<void> {
    return writeStream(path, this.stream(options))
  }
}

/** Uploads one file. A restarted peer has lost the earlier pieces, so the upload then starts again, unless it reads a stream. */
export function upload(connection: Connection, source: FileSource, options: FileOptions = {}): Promise<StoredFile> {
  const send = (retries: number): Promise<StoredFile> =>
    sendPieces(connection, source, options).catch(error => (error?.code === 'CONFLICT' && retries && !readStreams.has(source) ? send(retries - 1) : Promise.reject(error)))
  // A stream that fails before its turn must not end the process.
  Object(source).on?.('error', () => {})
  return connection.uploads.run('', options.signal, () => send(maxUploadRetries))
}

async function sendPieces(connection: Connection, source: FileSource, options: FileOptions): Promise<StoredFile> {
  const { name, path, type } = source as { name?: string; path?: unknown; type?: string }
  const described = { name: options.name ?? name ?? path?.toString().split(/[/\\]/).at(-1), mimeType: options.mimeType ?? (type || undefined) }
  const [uploadId, piece] = [crypto.randomUUID(), new Uint8Array(pieceBytes)]
  let [offset, length] = [0, 0]
  const send = (last: boolean) => connection.call('files.write', { ...described, uploadId, offset, last, data: toBase64(piece.subarray(0, length)) }, options)
  for await (let rest of chunksOf(source)) {
    if (!(rest instanceof Uint8Array)) throw new TypeError("A file's stream must yield bytes. Open it without an encoding.")
    while (rest.length > 0) {
      if (length === pieceBytes) {
        await send(false)
        offset += length
        length = 0
      }
      const taken = rest.subarray(0, pieceBytes - length)
      piece.set(taken, length)
      length += taken.length
      rest = rest.subarray(taken.length)
    }
  }
  return new StoredFile(connection, ((await send(true)) as WrittenFile).file as FileReference)
}

/** Returns a value whose files are all on the peer. A value without files is returned immediately. */
export function uploadAll(connection: Connection, value: unknown, options: CallOptions): unknown {
  const sources = new Map<FileSource | StoredFile, StoredFile | undefined>()
  const isLocal = (file: FileSource | StoredFile) => file instanceof StoredFile && connections.get(file) === connection
  mapFiles(value, file => isLocal(file) || sources.set(file, undefined))
  if (sources.size === 0) return value
  // A stream that fails before its turn must not end the process. Reading it throws the error.
  for (const source of sources.keys()) Object(source).on?.('error', () => {})
  return (async () => {
    for (const source of sources.keys()) {
      const sent = source instanceof StoredFile ? upload(connection, source.stream(options), { ...source, ...options }) : upload(connection, source, options)
      sources.set(source, await sent)
    }
    return mapFiles(value, file => sources.get(file) ?? file)
  })()
}

/** Converts the URLs in a function's result to links, if the result has no data. Beside data, a URL is a string. */
export function withLinks(result: unknown): unknown {
  const toLink = (part: unknown) => (part instanceof URL ? { $link: part.href } : part)
  if (!Array.isArray(result)) return toLink(result)
  if (result.length === 1 && result[0] instanceof URL) return toLink(result[0])
  return result.every(part => typeof part === 'string' || part instanceof URL || isFile(part)) ? result.map(toLink) : result
}

/** Parses a message of the peer, and turns its references into files. */
export function parseWithFiles(connection: Connection, json: string): unknown {
  return JSON.parse(json, json.includes('"$file"') ? (_, value) => (isReference(value) ? new StoredFile(connection, value) : value) : undefined)
}

function mapFiles(value: unknown, replace: (file: FileSource | StoredFile) => unknown, depth = 0): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (depth > maxDepth) throw new TypeError(`The value is circular, or has more than ${maxDepth} levels.`)
  if (isFile(value)) return replace(value)
  // Parsed text, such as a model's answer, could otherwise name any file that this client may read.
  if (isReference(value)) throw new TypeError("A plain object with '$file' is not sent. Pass the StoredFile itself, or files.open(reference).")
  if (typeof Object(value).toJSON === 'function') return value
  if (Array.isArray(value)) return value.map(item => mapFiles(item, replace, depth + 1))
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, mapFiles(member, replace, depth + 1)]))
}

function chunksOf(source: FileSource): Iterable<Uint8Array> | AsyncIterable<Uint8Array> {
  if (source instanceof Uint8Array) return [source]
  if (source instanceof Blob) return source.stream()
  if (readStreams.has(source)) throw new TypeError('The stream was already read. To send a file several times, pass the result of files.upload.')
  readStreams.add(source)
  return source
}

const isFile = (value: unknown): value is FileSource | StoredFile =>
  value instanceof StoredFile || value instanceof Blob || value instanceof Uint8Array || Symbol.asyncIterator in Object(value)

const isReference = (value: unknown): value is FileReference => typeof Object(value).$file === 'string' && /^[0-9a-f]{64}$/.test(Object(value).$file)

const toBase64 = (bytes: Uint8Array): string =>
  globalThis.Buffer?.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64') ?? btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''))

const fromBase64 = (text: string): Uint8Array => globalThis.Buffer?.from(text, 'base64') ?? Uint8Array.from(atob(text), letter => letter.charCodeAt(0))
