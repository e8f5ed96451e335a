// Starts Portkey's gateway on a loopback port. It has no option for the address, so listen() is overridden. Usage: node start.mjs --headless --port=PORT
import { Server } from 'node:net'

const listen = Server.prototype.listen
Server.prototype.listen = function (port, ...rest) {
  return listen.call(this, port, '127.0.0.1', ...rest.filter((argument) => typeof argument === 'function'))
}
await import('@portkey-ai/gateway/build/start-server.js')
