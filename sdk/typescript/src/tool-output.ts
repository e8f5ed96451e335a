/** The result of a network tool, for a model. */
export interface ToolOutput {
  /** The text, which also describes each file. */
  text: string
  /** The images and documents, in base64. */
  files: { data: string; mediaType: string }[]
}

interface Block {
  mimeType?: string
  data?: string
  blob?: string
  resource?: Block
}

// Providers reject a whole request that contains a file of another type.
const readableTypes = ['image/png', 'image/jpeg', 'image/gif', 'image/webp', 'application/pdf']

/** Returns the files among MCP content blocks that a model can read. */
export function readFiles(blocks: unknown[]): ToolOutput['files'] {
  return (blocks as Block[]).flatMap(block => {
    const { mimeType = '', blob, data = blob } = block.resource ?? block
    return data && readableTypes.includes(mimeType) ? [{ data, mediaType: mimeType }] : []
  })
}

/** Returns the text of a network tool's output, or of the content parts that begin with it. A run is recorded without files. */
export function withoutFiles(output: unknown): unknown {
  return ((Array.isArray(output) ? output[0] : output) as Partial<ToolOutput> | undefined)?.text ?? output
}
