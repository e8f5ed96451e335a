// Generates src/api.ts, the local API's types, from ../openrpc.json. With --check, fails if the file is out of date instead of writing it.
import { readFileSync, writeFileSync } from 'node:fs'

// The members in which a result has references, which the SDK turns into files.
const fileTypes = { files: type => type.replace('unknown[]', 'ReadableFile[]'), file: type => type === 'unknown' && 'ReadableFile | null' }

const contract = JSON.parse(readFileSync(new URL('../openrpc.json', import.meta.url), 'utf8'))
const file = new URL('src/api.ts', import.meta.url)
const records = contract.components.schemas

// The records used in requests. Unlike results, requests accept amounts as strings and null for omitted fields.
const inputRecords = new Set()
for (const method of contract.methods) for (const param of method.params) collectInputs(param.schema)

function collectInputs(schema) {
  if (schema?.$ref) {
    const name = nameOf(schema.$ref)
    if (inputRecords.has(name)) return
    inputRecords.add(name)
    return collectInputs(records[name])
  }
  if (schema && typeof schema === 'object') Object.values(schema).forEach(collectInputs)
}

function nameOf(ref) {
  return ref.slice(ref.lastIndexOf('/') + 1)
}

function typeOf(schema) {
  if (schema.$ref) return nameOf(schema.$ref)
  if (schema.enum) return schema.enum.map(value => JSON.stringify(value)).join(' | ')
  if (schema.anyOf || schema.oneOf) return (schema.anyOf ?? schema.oneOf).map(typeOf).join(' | ')
  if (Array.isArray(schema.type)) return schema.type.map(type => typeOf({ type })).join(' | ')
  switch (schema.type) {
    case 'array': {
      const item = typeOf(schema.items)
      return item.includes('|') ? `(${item})[]` : `${item}[]`
    }
    case 'object':
      return `Record<string, ${schema.additionalProperties ? typeOf(schema.additionalProperties) : 'unknown'}>`
    case 'integer':
      return 'number'
    case 'string':
    case 'number':
    case 'boolean':
    case 'null':
      return schema.type
    default:
      return 'unknown'
  }
}

function comment(text, indent = '') {
  return `${indent}/** ${text.replaceAll('*/', '* /')} */\n`
}

function members(list, isInput) {
  return list
    .map(({ name, schema, required, description }) => {
      const defaultNote = isInput && schema.default !== undefined && schema.default !== null ? ` Default: ${JSON.stringify(schema.default)}.` : ''
      const type = (!isInput && fileTypes[name]?.(typeOf(schema))) || typeOf(schema)
      const allowsNull = type === 'unknown' || type.endsWith('| null')
      return comment(description + defaultNote, '  ') + `  ${name}${required ? '' : '?'}: ${type}${isInput && !required && !allowsNull ? ' | null | undefined' : ''}\n`
    })
    .join('')
}

function record(name, schema, isInput) {
  const required = new Set(schema.required)
  const list = Object.entries(schema.properties).map(([member, s]) => ({
    name: member,
    schema: s,
    // A result field is always present unless its schema marks it optional.
    required: required.has(member),
    description: s.description,
  }))
  return comment(schema.description) + `export interface ${name} {\n${members(list, isInput)}}\n`
}

const pascal = method => method.replace(/(^|\.)(\w)/g, (_, _dot, letter) => letter.toUpperCase())
const paramsOf = method => `${pascal(method.name)}Params`

const requests = contract.methods
  .filter(method => method.params.length > 0)
  .map(method => comment(`The parameters of ${method.name}.`) + `export interface ${paramsOf(method)} {\n${members(method.params, true)}}\n`)

// Nest methods by their dotted names: tool.invoke goes under tool, and micropayments.channel.pay under micropayments.channel.
const tree = {}
for (const method of contract.methods) {
  const path = method.name.split('.')
  const leaf = path.pop()
  path.reduce((node, part) => (node[part] ??= {}), tree)[leaf] = method
}

function group(node, indent) {
  return Object.entries(node)
    .map(([name, inner]) => {
      if (typeof inner.name !== 'string') return `${indent}${name}: {\n${group(inner, indent + '  ')}${indent}}\n`
      const optional = inner.params.every(param => !param.required) ? '?' : ''
      const params = inner.params.length > 0 ? `params${optional}: ${paramsOf(inner)}` : 'params?: Record<string, never>'
      return comment(inner.summary, indent) + `${indent}${name}(${params}, options?: CallOptions): Promise<${typeOf(inner.result.schema)}>\n`
    })
    .join('')
}

const retryPolicies = contract.methods.map(method => {
  const policy = method['x-repeatable'] ? 'true' : method['x-idempotency-key'] ? JSON.stringify(method['x-idempotency-key']) : 'false'
  return `  ${JSON.stringify(method.name)}: ${policy},\n`
})

const text = `// Generated from ../../openrpc.json by generate.mjs. Do not edit: change the records in Hyperspace.Client/Api instead.

/** Options for a single call. */
export interface CallOptions {
  /** Stops waiting. It stops and refunds a tool call, and cancels an awaited task that has no idempotency key. */
  signal?: AbortSignal
  /** The time for which this call waits for an unreachable peer, in milliseconds. Default: the client's. */
  connectTimeoutMs?: number
}

/** A file in an input or output. The SDK returns it as a StoredFile, which documents these members. */
export interface ReadableFile {
  readonly $file: string
  readonly size: number
  readonly mimeType: string | undefined
  readonly name: string | undefined
  stream(options?: CallOptions): AsyncGenerator<Uint8Array, void>
  bytes(options?: CallOptions): Promise<Uint8Array>
  text(options?: CallOptions): Promise<string>
  save(path: string, options?: CallOptions): Promise<void>
}

/** The error codes, mapped to their JSON-RPC numbers. */
export const errorCodes = ${JSON.stringify(contract['x-errors'], null, 2)} as const

/**
 * The retry policy of each method after a lost response. true: retry unchanged. A string: retry with that parameter as the idempotency key.
 * false: never retry.
 */
export const methods = {
${retryPolicies.join('')}} as const

/** The name of an API method. */
export type Method = keyof typeof methods

/** The peer's API methods, grouped by namespace. */
export interface Api {
${group(tree, '  ')}}

${requests.join('\n')}
${Object.entries(records)
  .map(([name, schema]) => record(name, schema, inputRecords.has(name)))
  .join('\n')}`

if (process.argv.includes('--check')) {
  if (readFileSync(file, 'utf8') !== text) {
    console.error('src/api.ts is out of date with sdk/openrpc.json. Run: node sdk/typescript/generate.mjs')
    process.exit(1)
  }
} else writeFileSync(file, text)
