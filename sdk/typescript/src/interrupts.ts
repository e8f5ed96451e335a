/** Called at Ctrl-C. It returns the function to call if the process then ends. */
type Watcher = () => () => void

interface Interrupts {
  watchers: Set<Watcher>
  /** The result of each watcher at the last Ctrl-C. */
  beforeExit: Map<Watcher, () => void>
  onSignal: () => void
  onExit: () => void
  /** Stops watching for the other causes of an exit after the last Ctrl-C. */
  unwatchCauses?: () => void
}

// A crash or SIGTERM within this time is a consequence of the Ctrl-C.
const survivalMs = 500

// Two copies of this package must not take each other's listener for the application's.
const shared = globalThis as Record<symbol, Interrupts | undefined>
const key = Symbol.for('hyperspace.interrupts')

/** Watches for Ctrl-C until the returned function is called. The process ends, or continues, as it would without the watcher. */
export function watchInterrupts(watcher: Watcher): () => void {
  const state: Interrupts = (shared[key] ??= { watchers: new Set(), beforeExit: new Map(), onSignal, onExit })
  if (state.watchers.size === 0) process.on('exit', state.onExit)
  state.watchers.add(watcher)
  listen(state)
  return () => {
    state.watchers.delete(watcher)
    state.beforeExit.delete(watcher)
    if (state.watchers.size > 0) return
    process.off('SIGINT', state.onSignal).off('exit', state.onExit)
    state.unwatchCauses?.()
  }
}

// The listener is first and leaves at once, because some libraries end the process only if they find no listener but their own.
function listen(state: Interrupts): void {
  if (state.watchers.size > 0 && !process.listeners('SIGINT').includes(state.onSignal)) process.prependOnceListener('SIGINT', state.onSignal)
}

function onSignal(): void {
  const state = shared[key]!
  for (const watcher of state.watchers) state.beforeExit.set(watcher, watcher())
  if (process.listenerCount('SIGINT') === 0) {
    onExit()
    process.kill(process.pid, 'SIGINT')
    return
  }

  watchCauses(state)

  // A handler that removes itself and raises the signal again has decided to end the process.
  const listenIfLast = (): void => {
    if (process.listenerCount('SIGINT') === 0) listen(state)
  }
  process.on('removeListener', listenIfLast)
  process.nextTick(() => {
    process.off('removeListener', listenIfLast)
    listen(state)
  })
}

/** Once the process has survived Ctrl-C, an exit that SIGTERM or a crash causes cancels nothing. */
function watchCauses(state: Interrupts): void {
  const forget = (): void => state.beforeExit.clear()
  const onTerminate = (): void => {
    forget()
    if (process.listenerCount('SIGTERM') === 0) process.kill(process.pid, 'SIGTERM')
  }
  const timer = setTimeout(() => process.prependOnceListener('SIGTERM', onTerminate).on('uncaughtExceptionMonitor', forget), survivalMs).unref()
  state.unwatchCauses?.()
  state.unwatchCauses = () => {
    clearTimeout(timer)
    process.off('SIGTERM', onTerminate).off('uncaughtExceptionMonitor', forget)
  }
}

function onExit(): void {
  const { beforeExit } = shared[key]!
  for (const cancel of beforeExit.values()) cancel()
  beforeExit.clear()
}
