// Prints the port once the server listens.
export function listening(server) {
  server.on('listening', () => console.log(server.address().port))
}
