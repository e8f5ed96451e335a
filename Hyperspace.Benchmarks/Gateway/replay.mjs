import { execSync } from 'node:child_process'
import { readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { brotliDecompressSync, gunzipSync } from 'node:zlib'

const endpoint =
  /(openai\/deployments\/([^/]+)\/)?(chat\/completions|responses(\/\w+)?|(?<=v1\/)messages(\/count_tokens)?|(?<!api\/)embeddings)(\?[^#\s]*)?(?=#|$)/m
const lesson = 'When a parcel is late: Answer with queue Q7'
const addedText = new RegExp(`(\n\n)?Conventions that [^\n]+\n- ${lesson}$`)
const connectionHeaders = /^(connection|keep-alive|transfer-encoding|content-length|content-encoding|set-cookie|alt-svc|strict-transport-security)$/

/** Returns a function's result, or undefined if its input has another format. */
function attempt(read) {
  try {
    return read()
  } catch {
    return undefined
  }
}

function readBody({ parsed_body: parsed, body }) {
  const bytes = Buffer.from(parsed ? JSON.stringify(parsed) : (body?.string ?? body ?? ''))
  return (
    attempt(() => gunzipSync(bytes)) ?? (/^\s*([{[:]|data|event)/.test(bytes.subarray(0, 99)) ? bytes : (attempt(() => brotliDecompressSync(bytes)) ?? bytes))
  )
}

async function* readExchanges(folder) {
  execSync('npm install --no-package-lock --no-audit --no-fund', { cwd: new URL('.', import.meta.url), stdio: ['ignore', 2, 2] })
  const { YAML11_SCHEMA, load } = await import('js-yaml')
  for (const file of readdirSync(folder, { recursive: true })
    .filter(name => /cassettes.*\.yaml$/.test(name))
    .sort()) {
    const text = readFileSync(join(folder, file), 'utf8')
    for (const { request, response } of endpoint.test(text) ? load(text, { schema: YAML11_SCHEMA }).interactions : []) {
      const [path, , deployment] = request.uri.match(endpoint) ?? []
      const body = path && attempt(() => JSON.parse(readBody(request)))
      if (!body?.model) continue
      const listed = Object.entries(response.headers).map(([name, values]) => [name.toLowerCase(), [values].flat().join(', ')])
      const headers = Object.fromEntries(listed.filter(([name]) => !connectionHeaders.test(name)))
      yield { file, path, body, model: deployment ?? body.model, recorded: { status: response.status.code, headers, body: readBody(response) } }
    }
  }
}

/** Returns whether the provider received the client's request, apart from the lesson and the request for usage. */
function isSameRequest(sent, received) {
  const isAdded = text => typeof text === 'string' && text.match(addedText)?.index === 0
  const plain = JSON.parse(received, (_, value) => {
    if (Array.isArray(value)) return value.filter(item => !isAdded(item?.text ?? item?.content))
    return typeof value === 'string' && !isAdded(value) ? value.replace(addedText, '') : value
  })
  for (const name of ['system', 'instructions']) if (isAdded(plain[name]) && !sent[name]) plain[name] = sent[name]
  if (isDeepStrictEqual(plain.stream_options, { ...sent.stream_options, include_usage: true })) plain.stream_options = sent.stream_options
  return isDeepStrictEqual(JSON.parse(JSON.stringify(plain)), sent)
}

function isSameResponse(recorded, { status, headers, body }) {
  return status === recorded.status && body.equals(recorded.body) && Object.entries(recorded.headers).every(([name, value]) => headers[name] === value)
}

// A few providers send the usage unasked, which the gateway cannot tell from the chunk that it asked for.
function nameChange(recorded, { headers, body }) {
  const withoutUsage = `${recorded.body}`.replace(/^data: .*"choices": ?\[\].*"usage": ?\{.*\n\n/m, '')
  const isAnnounced = headers['hyperspace-withheld'] && !body.equals(recorded.body) && `${body}` === withoutUsage
  return isAnnounced ? 'Usage chunk withheld' : 'Changed silently'
}

function readEvents(body) {
  const texts = attempt(() => JSON.parse(body)) ? [body] : [...`${body}`.matchAll(/^data: ?(\{.*)/gm)].map(match => match[1])
  return texts
    .map(text => attempt(() => JSON.parse(text)))
    .filter(Boolean)
    .map(event => event.response ?? event.message ?? event)
}

/** Returns the reported usage's cost in micro-USDC, at the prices of `Gateway.sell`, or 0 if there is no usage. */
function readCost(events) {
  const price = usage => {
    const details = usage.prompt_tokens_details ?? usage.input_tokens_details
    const read = details?.cached_tokens || usage.cache_read_input_tokens || usage.num_cached_tokens || 0
    const written = details?.cache_write_tokens || usage.cache_creation_input_tokens || 0
    const input = (usage.prompt_tokens ?? usage.input_tokens ?? usage.total_tokens ?? 0) + ('total_tokens' in usage ? 0 : read + written)
    const output = Math.max(usage.completion_tokens ?? usage.output_tokens ?? 0, (usage.total_tokens ?? 0) - input)
    return 4 * (input - read - written) + read + 5 * written + 16 * output
  }
  const usage = Object.assign({}, ...events.map(event => event.usage ?? event.x_groq?.usage))
  return (usage.iterations ?? [usage]).reduce((sum, part) => sum + price(part), 0)
}

/** Returns the text of an answer that calls no tool. */
function readAnswer(events) {
  if (/"(tool_calls":\[\{|function_call":\{|call_id":"|type":"tool_use")/.test(JSON.stringify(events))) return ''
  const contents = events.flatMap(({ choices, output, content, delta }) => [
    (choices?.[0]?.message ?? choices?.[0]?.delta)?.content,
    ...(output ?? []).filter(item => item.type === 'message').map(item => item.content),
    content,
    delta?.text,
  ])
  return contents
    .flat()
    .map(part => (typeof part === 'string' ? part : (part?.text ?? '')))
    .join('')
}

/** Returns whether a condition becomes true within two seconds. Runs and charges are saved in the background. */
async function becomes(check) {
  for (let tries = 0; tries < 100; tries++, await delay(20)) if (await check()) return true
  return false
}

/** Sends each recorded request through the gateway to a provider that returns the recorded response. Deviations are listed on standard error. */
export async function replay(gateway, { recordings }) {
  const names = [
    'Exchanges',
    'Intact',
    'Refused',
    'Usage chunk withheld',
    'Changed silently',
    'With usage',
    'Charged exactly',
    'Final answers',
    'Found as runs by their ID',
  ]
  const counts = Object.fromEntries(names.map(name => [name, 0]))
  // The recorded programs uploaded their files directly, so the operator grants them.
  const token = await gateway.createToken('replay', { tools: ['provider:*'] })
  await gateway.teach('replay', [lesson])
  const readSpent = async () => {
    let state
    await becomes(async () => Number((state = (await gateway.api.token.list())[0]).reserved) === 0)
    return Math.round(1e6 * state.spent)
  }

  for await (const { file, path, body, model, recorded } of readExchanges(recordings)) {
    const expect = (holds, name, detail) => (holds ? counts[name]++ : console.error(`Not "${name}": ${file}: ${`${detail}`.slice(0, 200)}`))
    let received
    gateway.respond = (bytes, response, request) => {
      // The peer's own probes and reflections have no user agent.
      if (!request.headers['user-agent']) return response.writeHead(400).end('{}')
      received = request.url.endsWith(path) ? bytes : '{}'
      response.writeHead(recorded.status, recorded.headers).end(recorded.body)
    }
    const models = [...new Set([model, ...(body.models ?? []), ...(body.tools ?? []).flatMap(tool => tool.model ?? [])])]
    await gateway.sell(model, { models })
    const before = await readSpent()
    const response = await gateway.post(token, JSON.stringify(body), path)
    const charged = (await readSpent()) - before
    for (const name of models) await gateway.api.models.remove({ name })

    counts.Exchanges++
    const isIntact = received && isSameRequest(body, received) && isSameResponse(recorded, response)
    expect(isIntact, 'Intact', response.body)
    if (!isIntact) counts[received ? nameChange(recorded, response) : 'Refused']++
    if (!received || recorded.status !== 200) continue

    const events = readEvents(recorded.body)
    const cost = readCost(events)
    if (cost > 0) {
      counts['With usage']++
      expect(charged === cost, 'Charged exactly', `${charged} instead of ${cost}`)
    }
    // A run's text is shortened and masked, so only its first word is compared.
    const word = !path.includes('compact') && readAnswer(events).match(/[a-z]+|\d/i)?.[0]
    if (word) {
      counts['Final answers']++
      const id = events.find(event => event.id)?.id ?? response.headers['hyperspace-run']
      const hasWord = async () => JSON.stringify((await gateway.api.runs.list({ id }))[0]?.output ?? '').includes(word)
      expect(await becomes(hasWord), 'Found as runs by their ID', id)
    }
  }
  return counts
}
