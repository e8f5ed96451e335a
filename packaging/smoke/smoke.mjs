// Tests what differs between platforms, in a temporary home and on loopback. Usage: node smoke.mjs [EMULATOR] ABSOLUTE_PATH_OF_HYPERSPACE
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import os from "node:os";
import path from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";

const program = process.argv.slice(2);
const isWindows = process.platform === "win32";
const isWine = isWindows && "WINECONFIGDIR" in process.env;
const cannotStartItself = program.length > 1 && "an emulated program cannot start itself";
const home = fs.mkdtempSync(path.join(os.tmpdir(), "Zoë & Co "));
const [alice, bob, restored] = ["a", "b", "r"].map((name) => path.join(home, name));
const server = fileURLToPath(new URL("server.mjs", import.meta.url));
const lesson = "Run jest with TZ=UTC, or the “café” snapshot tests fail → 失敗.";
const timeoutMs = 300_000;
Object.assign(process.env, { HOME: home, USERPROFILE: home, PATH: home + path.delimiter + process.env.PATH, npm_config_update_notifier: "false" });
Object.assign(process.env, { HYPERSPACE_DATA: alice, HYPERSPACE_LISTEN: "/ip4/127.0.0.1/tcp/0", HYPERSPACE_API_PORT: "0", HYPERSPACE_SKILLS_HOME: "off" });

function start([file, ...args], env) {
  const child = spawn(file, args, { cwd: home, env: { ...process.env, ...env } });
  const state = { child, stdout: "", stderr: "", openPipes: 2 };
  child.stdin.on("error", () => {});
  for (const name of ["stdout", "stderr"]) {
    // Wine reports an error when a pipe ends.
    child[name].setEncoding("utf8").on("data", (text) => (state[name] += text)).on("error", () => {}).on("close", () => state.openPipes--);
  }
  return state;
}

async function until(condition, what) {
  for (const end = Date.now() + timeoutMs; !(await condition()); await delay(250)) assert.ok(Date.now() < end, `Timed out waiting for ${what}`);
}

const hasExited = ({ child }) => (child.exitCode ?? child.signalCode) !== null;

async function run(command, { input } = {}) {
  const started = start(command);
  started.child.stdin.end(input);
  await until(() => hasExited(started) && started.openPipes === 0, `the exit and the closed pipes of ${command.join(" ")}`);
  assert.equal(started.child.exitCode, 0, `${command.join(" ")}: ${started.stdout}${started.stderr}`);
  return started.stdout;
}

const cli = async (...args) => JSON.parse(await run([...program, "--json", ...args]));
const mentions = (value, text) => JSON.stringify(value).includes(text);
const assertMentions = (value, text) => assert.ok(mentions(value, text), `No ${text} in ${JSON.stringify(value)}`);

async function api(data, method, params = {}) {
  const read = (name) => fs.readFileSync(path.join(data, name), "utf8").trim();
  const headers = { authorization: `Bearer ${read("api-token")}`, "content-type": "application/json" };
  // fetch does not work under Wine.
  const request = http.request(new URL("/rpc", read("api-url")), { method: "POST", headers, agent: false });
  const [response] = await once(request.end(JSON.stringify({ jsonrpc: "2.0", id: 1, method, params })), "response");
  const { result, error } = await json(response);
  assert.ifError(error);
  return result;
}

async function startPeer(data, env) {
  const peer = start([...program, "start", "--json", "--stop-with-stdin", "--data", data], env);
  await until(() => peer.stdout.includes("ready") || hasExited(peer), "the peer");
  assert.match(peer.stdout + peer.stderr, /"ready"/);
  return peer;
}

async function importAndCall(name, command, args) {
  await cli("tools", "import", "--name", name, "--tool", "*", "--no-sandbox", "--yes", "--", ...command, ...args);
  const tool = JSON.stringify(await api(alice, "tool.list")).match(new RegExp(`\\w+/${name}.arguments`))[0];
  assertMentions(await cli("invoke", tool, "{}"), `<${args.map(encodeURIComponent)}>`);
}

let failures = 0;
async function check(name, test, skipped) {
  const print = (line) => fs.writeSync(1, `${line}\n`);
  if (skipped) return print(`skipped  ${name}: ${skipped}`);
  await test().then(() => print(`ok       ${name}`), (error) => print(`FAILED ${++failures} ${name}: ${error.stack}`));
}

await check("a peer starts in a path with a space and an ampersand", () => (cannotStartItself ? startPeer(alice) : cli("start", "--detach")));

let second;
await check("a second peer joins a circle", async () => {
  second = await startPeer(bob, { HYPERSPACE_ONNXRUNTIME: path.join(home, "missing") });
  await api(alice, "circle.create", { name: "team" });
  const { ticket } = await api(alice, "circle.invite", { name: "team" });
  const join = () => api(bob, "circle.join", { ticket });
  // Under QEMU, compiling the code of the first attempt can take longer than its deadline.
  await (cannotStartItself ? join().catch(join) : join());
});

await check("pipes carry UTF-8", async () => {
  assertMentions(await cli("lessons", "add", lesson), lesson);
  const input = JSON.stringify({ taskType: "smoke", input: "Grüße 世界", steps: [{ name: "start" }], reward: 1 });
  await run([...program, "runs", "record", "-"], { input });
  await until(async () => mentions(await api(alice, "learning.recall", { query: "Grüße" }), "Grüße 世界"), "the run");
});

await check("a member without ONNX Runtime finds the lesson by its words", async () => {
  await until(async () => mentions(await api(bob, "learning.recall", { query: "jest snapshot" }), lesson), "the lesson");
  await until(() => second.stderr.includes("HYPERSPACE_ONNXRUNTIME"), "the warning");
});
second?.child.stdin.end();

await check("the model finds a lesson by its meaning", async () => {
  await api(alice, "lessons.add", { text: "Buy a cheap car." });
  await until(async () => mentions(await api(alice, "learning.recall", { query: "purchase an inexpensive automobile" }), "cheap car"), "the lesson");
}, !fs.existsSync(path.join(path.dirname(program.at(-1)), "runtimes")) && "the build has no ONNX Runtime");

await check("a hook returns the lesson", async () => {
  const input = JSON.stringify({ hook_event_name: "UserPromptSubmit", session_id: "1", cwd: home, prompt: "The jest snapshot tests fail. Run jest." });
  const curl = ["curl", "-sf", "--noproxy", "*", "--unix-socket", "a/api.sock", "--data-binary", "@-", "http://hyperspace.localhost/claude"];
  assert.match(await run(curl, { input }), /TZ=UTC/);
}, isWine && "Wine has no Unix domain sockets");

await check("a script on the PATH receives its arguments unchanged", async () => {
  fs.writeFileSync(path.join(home, "shim"), `#!/bin/sh\nexec node '${server}' "$@"\n`, { mode: 0o755 });
  fs.writeFileSync(path.join(home, "shim.cmd"), `@node "${server}" %*\r\n`);
  await importAndCall("shim", ["shim"], ["a b", "x=1&y=2", '{"a":"b|c"}', "C:\\dir\\", "é"]);
});

await check("npx serves a tool", async () => {
  fs.mkdirSync(path.join(home, "node_modules", ".bin"), { recursive: true });
  for (const file of ["shim", "shim.cmd"]) fs.copyFileSync(path.join(home, file), path.join(home, "node_modules", ".bin", file));
  await importAndCall("npx", ["npx", "--offline", "shim"], ["plain"]);
});

await check("a backup of the running peer is restored", async () => {
  const { peerId } = await cli("backup", "backup.zip");
  assert.equal((await cli("restore", "backup.zip", "--data", restored)).peerId, peerId);
});

await check("the peer stops", () => run([...program, "stop"]));

await check("three mcp processes start the restored peer together and answer", async () => {
  const messages = [
    { id: 1, method: "initialize", params: { protocolVersion: "2025-06-18", capabilities: {}, clientInfo: { name: "smoke", version: "1" } } },
    { method: "notifications/initialized" },
    { id: 2, method: "tools/call", params: { name: "recall", arguments: { query: "jest snapshot" } } },
  ];
  const clients = [1, 2, 3].map(() => start([...program, "mcp", "--data", restored]));
  try {
    for (const { child } of clients) child.stdin.write(messages.map((message) => `${JSON.stringify({ jsonrpc: "2.0", ...message })}\n`).join(""));
    await until(() => clients.every((client) => /"id":2.*\r?\n/.test(client.stdout) || hasExited(client)), "the answers");
    for (const { stdout, stderr } of clients) assert.match(stdout + stderr, /TZ=UTC/);
  } finally {
    for (const { child } of clients) child.stdin.end();
    await run([...program, "stop", "--data", restored]);
  }
}, cannotStartItself);

if (failures === 0) fs.rmSync(home, { recursive: true, maxRetries: 10 });
process.exit(failures === 0 ? 0 : 1);
