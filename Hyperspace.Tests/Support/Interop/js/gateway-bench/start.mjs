// Starts Portkey's gateway on a loopback port. It has no option for the address, so listen() is overridden. Usage: node start.mjs --headless --port=PORT
import { Server } from 'node:net'

const listen = Server.prototype.listen
Server.prototype.listen = function (port, ...rest) {
  return listen.call(this, port, '127.0.0.1', ...rest.filter((argument) => typeof argument === 'function'))
}

// @hono/node-server 1.19 replaces Response with a class that keeps fetch()'s immutable headers. Portkey appends to them, so every stream would fail.
const { Response } = globalThis
await import('@portkey-ai/gateway/build/start-server.js')
Object.defineProperty(globalThis, 'Response', { value: Response })
