/** The error thrown when a call fails. */
export class HyperspaceError extends Error {
  /**
   * A stable error code: a key of `errorCodes`, or one of the SDK's own codes.
   * - NO_PEER: no peer is running.
   * - CONNECTION_LOST: the outcome of the call is unknown.
   * - UNAUTHORIZED: the API token is invalid.
   * - REFUSED: the request was not a valid call.
   */
  readonly code: string
  /** A description of the failure and its remedy. */
  readonly advice: string
  /** The method that was called. */
  readonly method: string | undefined
  /** The JSON-RPC request ID. */
  readonly requestId: string | undefined
  /** The call's idempotency key. Retries with the same key are executed and paid at most once. */
  readonly idempotencyKey: string | undefined
  /** Additional error details from the peer, such as the requested price. */
  readonly data: Readonly<Record<string, unknown>>

  constructor(code: string, advice: string, details: Partial<Pick<HyperspaceError, 'method' | 'requestId' | 'idempotencyKey' | 'data'>> & ErrorOptions = {}) {
    super(`${code}: ${advice}${details.requestId ? ` (${details.method}, request ${details.requestId})` : ''}`, details.cause === undefined ? {} : { cause: details.cause })
    this.name = 'HyperspaceError'
    this.code = code
    this.advice = advice
    this.method = details.method
    this.requestId = details.requestId
    this.idempotencyKey = details.idempotencyKey
    this.data = details.data ?? {}
  }
}

/** Returns a failed tool's error once. The result's content can repeat the error, which can be truncated. */
export function readToolError({ error, content }: { error: string | null; content: string }): string {
  const message = (error ?? '').replace(/^TOOL_FAILED: /, '')
  if (message.includes(content)) return message
  return content.startsWith(message.split('\n')[0]!) ? content : `${message} ${content}`
}

/** Creates the error for a failed tool result, whose text already starts with a code. */
export function toolFailed(text: string, method: string, result: object): HyperspaceError {
  return new HyperspaceError('TOOL_FAILED', text.replace(/^TOOL_FAILED: /, '').trim(), { method, data: { ...result } })
}

/** An error that a task handler or an offered function throws to send its message to the caller. */
export class TaskError extends Error {
  override readonly name = 'TaskError'
}
