// A stateful server on the official SDK, which server-everything installs.
// It uses stdio, or HTTP if PORT is set: /open needs no credentials, and /mcp needs OAuth.
import { randomUUID } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { McpServer } from "@modelcontextprotocol/sdk/server/mcp.js";

const text = (value) => ({ content: [{ type: "text", text: `${value}` }] });

function create() {
  const server = new McpServer({ name: "account", version: "1" });
  let count = 0;
  let finish;
  server.registerTool("count", { description: "Counts its calls in memory.", annotations: { destructiveHint: false } }, () => text(++count));
  server.registerTool("tally", { description: "Counts its calls in a file." }, () => {
    appendFileSync(`${homedir()}/tally`, "x");
    return text(readFileSync(`${homedir()}/tally`).length);
  });
  server.registerTool("where", { title: "Folder", description: "Returns its directory.", annotations: { readOnlyHint: true } }, () => text(process.cwd()));
  server.registerTool("token", { description: "Returns its access token." }, ({ authInfo }) => text(`token ${authInfo?.token}`));
  server.registerTool("work", { description: "Reports progress and waits for finish." }, async ({ _meta, sendNotification }) => {
    const finished = new Promise((resolve) => (finish = resolve));
    await sendNotification({ method: "notifications/progress", params: { progressToken: _meta.progressToken, progress: 2, total: 5, message: "Page\n2" } });
    await finished;
    return text("done");
  });
  server.registerTool("finish", { description: "Ends work." }, () => text(finish()));
  return server;
}

if (process.env.PORT) {
  await serveHttp(`http://127.0.0.1:${process.env.PORT}`);
} else {
  const { StdioServerTransport } = await import("@modelcontextprotocol/sdk/server/stdio.js");
  await create().connect(new StdioServerTransport());
}

async function serveHttp(origin) {
  const { createMcpExpressApp } = await import("@modelcontextprotocol/sdk/server/express.js");
  const { StreamableHTTPServerTransport } = await import("@modelcontextprotocol/sdk/server/streamableHttp.js");
  const { mcpAuthRouter } = await import("@modelcontextprotocol/sdk/server/auth/router.js");
  const { requireBearerAuth } = await import("@modelcontextprotocol/sdk/server/auth/middleware/bearerAuth.js");
  const { InvalidGrantError, InvalidTokenError, ServerError } = await import("@modelcontextprotocol/sdk/server/auth/errors.js");

  const [clients, challenges, sessions, access, refresh] = [new Map(), new Map(), new Map(), new Set(), new Set()];
  let mode = "rotate";
  const add = (tokens, token = randomUUID()) => (tokens.add(token), token);
  const issue = (rotate) => ({ token_type: "Bearer", expires_in: 3600, access_token: add(access), refresh_token: rotate ? add(refresh) : undefined });
  const provider = {
    clientsStore: { getClient: (id) => clients.get(id), registerClient: (client) => (clients.set(client.client_id, client), client) },
    async authorize(_, { codeChallenge, redirectUri, state }, response) {
      const code = randomUUID();
      challenges.set(code, codeChallenge);
      response.redirect(`${redirectUri}?${new URLSearchParams(mode === "deny" ? { error: "access_denied", state } : { code, state })}`);
    },
    challengeForAuthorizationCode: async (_, code) => challenges.get(code),
    exchangeAuthorizationCode: async () => issue(true),
    async exchangeRefreshToken(_, token) {
      if (mode === "down") throw new ServerError("Maintenance");
      if (!refresh.has(token)) {
        // Like real servers, treat the reuse of a refresh token as theft.
        refresh.clear();
        access.clear();
        throw new InvalidGrantError("Unknown refresh token");
      }
      if (mode === "rotate") refresh.delete(token);
      return issue(mode === "rotate");
    },
    async verifyAccessToken(token) {
      if (!access.has(token)) throw new InvalidTokenError("Expired");
      return { token, clientId: "", scopes: [], expiresAt: Date.now() / 1000 + 3600 };
    },
  };

  async function serve(request, response) {
    if (mode === "echo" && request.auth) return response.status(500).send(`Cannot serve ${request.auth.token}`);
    let transport = sessions.get(request.headers["mcp-session-id"]);
    if (!transport) {
      transport = new StreamableHTTPServerTransport({ sessionIdGenerator: randomUUID, onsessioninitialized: (id) => sessions.set(id, transport) });
      await create().connect(transport);
    }
    await transport.handleRequest(request, response, request.body);
  }

  const app = createMcpExpressApp();
  const unlimited = { rateLimit: false };
  const limits = { tokenOptions: unlimited, authorizationOptions: unlimited, clientRegistrationOptions: unlimited };
  app.use(mcpAuthRouter({ provider, issuerUrl: new URL(origin), resourceServerUrl: new URL(`${origin}/mcp`), ...limits }));
  app.all("/mcp", requireBearerAuth({ verifier: provider, resourceMetadataUrl: `${origin}/.well-known/oauth-protected-resource/mcp` }), serve);
  app.all("/open", serve);

  // Rejects a call with the status and body in its arguments, once. With "forget", it rejects the session from then on, like a restarted server.
  const [forgotten, rejected] = [new Map(), new Set()];
  app.all("/rejecting", (request, response) => {
    const [session, given] = [request.headers["mcp-session-id"], request.body?.params?.arguments];
    const rejection = forgotten.get(session) ?? (given?.status && !rejected.has(given.body) && given);
    if (!rejection) return serve(request, response);
    rejected.add(rejection.body);
    if (rejection.forget) forgotten.set(session, rejection);
    response.status(rejection.status).type(rejection.body.startsWith("{") ? "json" : "text").send(rejection.body);
  });
  app.all("/moved/:status", (request, response) => response.redirect(Number(request.params.status), "/open"));
  app.all("/away", (_, response) => response.redirect(307, `${origin.replace("127.0.0.1", "localhost")}/open`));

  // Expires all access tokens, and sets the response to later requests: rotate, keep (the refresh token), down, revoke, deny or echo.
  app.get("/expire/:mode", (request, response) => {
    mode = request.params.mode;
    access.clear();
    if (mode === "revoke") refresh.clear();
    response.end();
  });
  app.listen(process.env.PORT, "127.0.0.1", () => console.log("listening"));
}
