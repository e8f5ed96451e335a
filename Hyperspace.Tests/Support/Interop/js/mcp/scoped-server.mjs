// MCP servers with OAuth scopes, on the official SDKs. Set PORT to the port.
// /closed rejects every request without a token. /open and /hidden reject only calls, and only its challenge names the metadata of /hidden.
import { randomUUID } from 'node:crypto'
import { mcpAuthRouter } from '@modelcontextprotocol/sdk/server/auth/router.js'
import { createMcpExpressApp } from '@modelcontextprotocol/sdk/server/express.js'
import { createMcpHandler, McpServer, requireScopes } from '@modelcontextprotocol/server'

const origin = `http://127.0.0.1:${process.env.PORT}`
const issuer = `${origin}/`
const [clients, grants, access] = [new Map(), new Map(), new Map()]

function add(map, value) {
  const key = randomUUID()
  map.set(key, value)
  return key
}

// A token response may omit scopes that were granted as requested.
const issue = async (_, grant) => ({ token_type: 'Bearer', access_token: add(access, grants.get(grant).scopes), refresh_token: grant })
const provider = {
  clientsStore: { getClient: id => clients.get(id), registerClient: client => clients.set(client.client_id, client).get(client.client_id) },
  authorize: async (_, grant, response) => response.redirect(`${grant.redirectUri}?${new URLSearchParams({ code: add(grants, grant), state: grant.state })}`),
  challengeForAuthorizationCode: async (_, code) => grants.get(code).codeChallenge,
  exchangeAuthorizationCode: issue,
  exchangeRefreshToken: issue,
}

const handler = createMcpHandler(({ authInfo }) => {
  const server = new McpServer({ name: 'scoped', version: '1' })
  for (const scope of ['read', 'write', 'send']) {
    const text = authInfo?.scopes.toSorted().join(' ')
    server.registerTool(scope, { description: 'Returns its scopes.', scopeChallenge: requireScopes(scope) }, () => ({ content: [{ type: 'text', text }] }))
  }
  return server
})

const app = createMcpExpressApp()
app.use(mcpAuthRouter({ provider, issuerUrl: new URL(issuer) }))
app.get('/expire', (_, response) => {
  access.clear()
  response.end()
})
for (const name of ['closed', 'open', 'hidden']) {
  const metadata = name === 'hidden' ? '/metadata' : `/.well-known/oauth-protected-resource/${name}`
  const resource = { resource: `${origin}/${name}`, authorization_servers: [issuer], scopes_supported: [name === 'hidden' ? 'write' : 'read'] }
  app.get(metadata, (_, response) => response.json(resource))
  app.post(`/${name}`, async (request, response) => {
    const token = request.headers.authorization?.slice('Bearer '.length)
    const scopes = access.get(token)
    if (!scopes && (name === 'closed' || request.body.method === 'tools/call')) {
      response.status(401).set('www-authenticate', `Bearer resource_metadata="${origin}${metadata}"`).end()
      return
    }

    const forwarded = new Request(resource.resource, { method: 'POST', headers: request.headers, body: JSON.stringify(request.body) })
    const answer = await handler.fetch(forwarded, { authInfo: scopes && { token, scopes, clientId: '' } })
    response.writeHead(answer.status, Object.fromEntries(answer.headers))
    for await (const part of answer.body ?? []) response.write(part)
    response.end()
  })
}
app.listen(process.env.PORT, '127.0.0.1', () => console.log('listening'))
