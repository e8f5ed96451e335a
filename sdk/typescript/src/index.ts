/// <reference lib="esnext.disposable" preserve="true" />
export * from './api.js'
export { HyperspaceError, TaskError } from './errors.js'
export * from './hyperspace.js'
export type { ClientOptions, MicropaymentsClient, PaidResponse, PaymentChannel } from './payments.js'
export type { PeerOptions } from './peer.js'
export type { LiveSession } from './sessions.js'
export type { DoTask, RecursiveApi, ServeOptions, Task } from './tasks.js'
