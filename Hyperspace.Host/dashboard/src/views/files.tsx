import { useState } from 'preact/hooks'
import { bytes } from '../format'
import { openFile } from '../peer'

type Reference = {
  $file: string
  size: number
  name?: unknown
}

const maxShown = 100
const revokeDelayMs = 60_000

/** Returns whether a value is a file's reference. */
export const isFile = (value: unknown): value is Reference => /^[0-9a-f]{64}$/.test(Object(value).$file)

/** Returns a file's name without folders, leading dots and invisible characters. */
export const fileName = (file: Reference): string => String(file.name ?? '').replace(/^.*[/\\]|\p{C}/gu, '').replace(/^\.+/, '') || 'file'

const filesIn = (value: unknown): Reference[] => (isFile(value) ? [value] : typeof value === 'object' ? Object.values(value ?? {}).flatMap(filesIn) : [])

/** A download button for each file in a value. */
export function Files({ of }: { of: unknown }) {
  const files = filesIn(of)
  return files.length === 0 ? null : (
    <p class="files">
      {files.slice(0, maxShown).map((file, i) => <Download key={i} file={file} />)}
      {files.length > maxShown && <small class="muted">and {files.length - maxShown} more, which <code>hyperspace task get --out</code> saves</small>}
    </p>
  )
}

function Download({ file }: { file: Reference }) {
  const [received, setReceived] = useState<number>()
  const [error, setError] = useState('')
  const download = async () => {
    const pieces: Blob[] = []
    setError('')
    setReceived(0)
    const reader = (await openFile(file.$file)).getReader()
    for (let size = 0, piece = await reader.read(); !piece.done; piece = await reader.read()) {
      pieces.push(new Blob([piece.value]))
      setReceived((size += piece.value.length))
    }
    // With the sender's media type, a page could run in the dashboard's origin.
    const href = URL.createObjectURL(new Blob(pieces, { type: 'application/octet-stream' }))
    Object.assign(document.createElement('a'), { href, download: fileName(file) }).click()
    setTimeout(() => URL.revokeObjectURL(href), revokeDelayMs)
  }
  return (
    <>
      <button disabled={received !== undefined} onClick={() => download().catch((e: Error) => setError(e.message)).finally(() => setReceived(undefined))}>
        Download {fileName(file)} ({received === undefined ? '' : `${bytes(received)} of `}{bytes(file.size)})
      </button>{' '}
      {error && <small class="error" role="alert">{error}</small>}
    </>
  )
}
