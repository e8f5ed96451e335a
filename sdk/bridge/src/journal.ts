import { randomUUID } from 'node:crypto'
import { link, mkdir, open, readFile, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'

/** A folder of JSON records that are each written once, atomically, even by concurrent processes. */
export class Journal {
  constructor(private readonly folder: string) {}

  /** Writes a record durably, unless it exists. Returns the stored record. */
  async add<T>(name: string, value: T): Promise<T> {
    await mkdir(this.folder, { recursive: true, mode: 0o700 })
    const temporary = join(this.folder, `${randomUUID()}.tmp`)
    try {
      const file = await open(temporary, 'wx', 0o600)
      await file.writeFile(JSON.stringify(value)).then(() => file.sync()).finally(() => file.close())
      await link(temporary, join(this.folder, name)).catch(ignore('EEXIST'))
    } finally {
      await rm(temporary, { force: true })
    }
    // Windows cannot flush a directory.
    const folder = process.platform === 'win32' ? undefined : await open(this.folder)
    await folder?.sync().finally(() => folder.close())
    return (await this.get<T>(name))!
  }

  async get<T>(name: string): Promise<T | undefined> {
    const text = await readFile(join(this.folder, name), 'utf8').catch(ignore('ENOENT'))
    return text === undefined ? undefined : JSON.parse(text)
  }

  async names(): Promise<string[]> {
    return (await readdir(this.folder).catch(ignore('ENOENT'))) ?? []
  }
}

const ignore = (code: string) => (error: NodeJS.ErrnoException) => {
  if (error.code !== code) throw error
  return undefined
}
