import { readStream, sizeOf, writeStream } from '#node'
import type { CallOptions } from './api.js'
import { type Connection, readBody } from './connection.js'
import { HyperspaceError } from './errors.js'
import { parseJson } from './json.js'
import { SilenceError } from './silence.js'
import { NoResponseError, type PeerRequest, type Reply, UnansweredError } from './transport.js'

// A stream of up to this size is held in memory, so that its upload can be repeated.
const maxHeldBytes = 1 << 20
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
    const mismatch = () => new HyperspaceError('NOT_FOUND', `The file does not have the ${this.size} bytes that its reference states. Pass the reference unchanged.`)
    let offset = 0
    for await (const piece of download(connections.get(this)!, this.$file, this.size, options ?? {})) {
      if ((offset += piece.length) > this.size) throw mismatch()
      yield piece
    }
    if (offset < this.size) throw mismatch()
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

  /** Writes the contents to a path. A file there is replaced only by the whole contents. */
  save(path: string, options?: CallOptions): Promise<void> {
    return writeStream(path, this.stream(options))
  }
}

/** Yields a file's contents. After a lost connection, it continues where it stopped. */
async function* download(connection: Connection, hash: string, responseSize: number, options: CallOptions): AsyncGenerator<Uint8Array, void> {
  for (let offset = 0; ; ) {
    const request: PeerRequest = { method: 'GET', path: `files/${encodeURIComponent(hash)}`, headers: offset ? { range: `bytes=${offset}-` } : {}, responseSize }
    // An attempt that brings no new byte belongs to the same outage.
    const [first, rest] = await connection.transfer(options, async send => {
      const pieces = readFrom(await send(request, options.signal), offset)
      return [await pieces.next(), pieces] as const
    })
    try {
      for (let piece = first; !piece.done; piece = await rest.next()) {
        offset += piece.value.length
        yield piece.value
      }
      return
    } catch (error) {
      options.signal?.throwIfAborted()
      if (!(error instanceof NoResponseError)) throw error
    } finally {
      await rest.return()
    }
  }
}

/** Yields a response's part of a file from an offset. Throws `NoResponseError` if the connection ends early. */
async function* readFrom({ status, body }: Reply, offset: number): AsyncGenerator<Uint8Array, void> {
  // A proxy may ignore the range.
  let known = status === 206 ? 0 : offset
  try {
    for await (const piece of body) {
      if (piece.length > known) yield piece.subarray(known)
      known = Math.max(0, known - piece.length)
    }
  } catch (error) {
    throw error instanceof SilenceError ? new UnansweredError(error) : new NoResponseError(true, error)
  }
}

/** The contents of an upload. Each attempt calls `open`, which throws if they cannot be read again. */
interface Contents {
  size: number | undefined
  open(): Uint8Array | AsyncIterable<Uint8Array>
}

/** Uploads one file. After a lost connection the upload starts again, unless it reads a long stream. */
export function upload(connection: Connection, source: string | FileSource, options: FileOptions = {}): Promise<StoredFile> {
  const { name, path = source, type } = Object(source) as { name?: string; path?: unknown; type?: string }
  const fileName = options.name ?? name ?? (typeof path === 'string' ? path.split(/[/\\]/).at(-1) : undefined)
  const target = `files?${new URLSearchParams({ name: fileName ?? '', mimeType: options.mimeType ?? type ?? '' })}`
  // A stream that fails before its turn must not end the process.
  Object(source).on?.('error', () => {})
  return connection.uploads.run('', options.signal, async () => {
    const { size, open } = await untilAborted(contentsOf(source), options.signal)
    return connection.transfer(options, async send => {
      options.signal?.throwIfAborted()
      const sending = new AbortController()
      const abort = () => sending.abort(options.signal?.reason)
      const opened = open()
      let failure: { error: unknown } | undefined
      const body = opened instanceof Uint8Array ? opened : checked(opened, size, error => (failure = { error }))
      options.signal?.addEventListener('abort', abort)
      try {
        return new StoredFile(connection, JSON.parse(await readBody(await send({ method: 'PUT', path: target, headers: {}, body, size }, sending.signal))))
      } catch (error) {
        // A refusal can arrive while the body is still being sent. The source's own error would look like a lost connection.
        abort()
        // A caller that waits for its peer without a limit, as a worker does, also waits for a full disk.
        if (Object(error).code === 'JOURNAL_FAILED' && options.connectTimeoutMs === Infinity) throw new NoResponseError(false, error)
        throw failure ? failure.error : error
      } finally {
        options.signal?.removeEventListener('abort', abort)
      }
    })
  })
}

async function contentsOf(source: string | FileSource): Promise<Contents> {
  if (source instanceof Uint8Array) return { size: source.length, open: () => source }
  if (source instanceof Blob) return source.size > maxHeldBytes ? { size: source.size, open: () => source.stream() } : contentsOf(await bytesOf([source]))
  if (typeof source === 'string') {
    // A pipe and a file of the kernel state a small size that is false.
    const size = await sizeOf(source)
    return size <= maxHeldBytes ? contentsOf(readStream(source)) : { size, open: () => readStream(source) }
  }
  if (!(Symbol.asyncIterator in Object(source))) throw new TypeError('Expected a path, a Uint8Array, a Blob or a stream as a file.')
  const { path, start, end, bytesRead, readableEnded } = source as { path?: unknown; start?: number; end?: number; bytesRead?: number; readableEnded?: boolean }
  const wholeFile = typeof path === 'string' && bytesRead === 0 && !start && end === Infinity ? path : undefined
  if (readStreams.has(source) || readableEnded) throw new TypeError('The stream was already read. To send a file several times, pass the result of files.upload.')
  readStreams.add(source)
  const rest = checked(source)
  const held: Blob[] = []
  for (let length = 0; length <= maxHeldBytes; length += held.at(-1)!.size) {
    const piece = await rest.next()
    if (piece.done) return contentsOf(await bytesOf(held))
    held.push(new Blob([piece.value as Uint8Array<ArrayBuffer>]))
  }
  let isSpent = false
  async function* read() {
    yield await bytesOf(held)
    isSpent = true
    // The source may reuse its buffer while the piece is still being sent.
    for await (const piece of rest) yield new Uint8Array(piece)
  }
  const size = wholeFile === undefined ? 0 : await sizeOf(wholeFile).catch(() => 0)
  const open = () => {
    if (isSpent && size > maxHeldBytes) return readStream(wholeFile!)
    if (isSpent) throw new HyperspaceError('CONNECTION_LOST', 'The upload of a stream was interrupted. Upload it again. A path or a Blob is repeated for you.')
    return read()
  }
  return { size: size > maxHeldBytes ? size : undefined, open }
}

function untilAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal!.reason)
    signal?.addEventListener('abort', abort)
    work.then(resolve, reject).finally(() => signal?.removeEventListener('abort', abort))
    signal?.throwIfAborted()
  })
}

async function* checked(pieces: AsyncIterable<Uint8Array>, size?: number, onError?: (error: unknown) => void): AsyncGenerator<Uint8Array, void> {
  const changed = () => new Error('The file changed during its upload. Upload it again.')
  let length = 0
  try {
    for await (const piece of pieces) {
      if (!(piece instanceof Uint8Array)) throw new TypeError("A file's stream must yield bytes. Open it without an encoding.")
      if ((length += piece.length) > (size ?? Infinity)) throw changed()
      yield piece
    }
    if (length < (size ?? 0)) throw changed()
  } catch (error) {
    onError?.(error)
    throw error
  }
}

const bytesOf = async (parts: Blob[]): Promise<Uint8Array> => new Uint8Array(await new Blob(parts).arrayBuffer())

/** Returns a value whose files are all on the peer. A value without files is returned immediately. */
export function uploadAll(connection: Connection, value: unknown, options: CallOptions): unknown {
  const sources = new Map<FileSource | StoredFile, StoredFile | undefined>()
  const isLocal = (file: FileSource | StoredFile) => file instanceof StoredFile && connections.get(file) === connection
  mapFiles(value, file => isLocal(file) || sources.set(file, undefined))
  if (sources.size === 0) return value
  const send = (source: FileSource | StoredFile) =>
    source instanceof StoredFile ? upload(connection, source.stream(options), { ...source, ...options }) : upload(connection, source, options)
  const uploads = [...sources.keys()].map(async source => sources.set(source, await send(source)))
  return Promise.all(uploads).then(() => mapFiles(value, file => sources.get(file) ?? file))
}

/** Encodes the kinds of request body that the global `fetch` knows, and that would otherwise be sent as JSON. */
export async function withEncodedBody(params: { body?: unknown; headers?: Record<string, string> }): Promise<object> {
  const { body } = params
  const isBytes = body instanceof ArrayBuffer || (ArrayBuffer.isView(body) && !(body instanceof Uint8Array))
  if (!(isBytes || body instanceof FormData || body instanceof URLSearchParams)) return params
  const encoded = new Response(body as FormData)
  const headers = Object.fromEntries([...encoded.headers, ...new Headers(params.headers)])
  return { ...params, headers, body: await encoded.blob() }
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
  return parseJson(json, json.includes('"$file"') ? value => (isReference(value) ? new StoredFile(connection, value) : value) : undefined)
}

function mapFiles(value: unknown, replace: (file: FileSource | StoredFile) => unknown, depth = 0): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (depth > maxDepth) throw new TypeError(`The value is circular, or has more than ${maxDepth} levels.`)
  if (isFile(value)) return replace(value)
  // Parsed text, such as a model's answer, could otherwise name any file that this client may read.
  if (isReference(value)) throw new TypeError("A plain object with '$file' is not sent. Pass the StoredFile itself, or files.open(reference).")
  if (typeof Object(value).toJSON === 'function' || value instanceof Map || value instanceof Set) return value
  if (Array.isArray(value)) return value.map(item => mapFiles(item, replace, depth + 1))
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, mapFiles(member, replace, depth + 1)]))
}

const isFile = (value: unknown): value is FileSource | StoredFile =>
  value instanceof StoredFile || value instanceof Blob || value instanceof Uint8Array || Symbol.asyncIterator in Object(value)

const isReference = (value: unknown): value is FileReference => typeof Object(value).$file === 'string' && /^[0-9a-f]{64}$/.test(Object(value).$file)
