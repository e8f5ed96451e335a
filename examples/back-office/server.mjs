// An MCP server (stdio) for an invented back office. Its tool descriptions omit seven quirks, which an agent can only learn by making mistakes.
// Usage: node server.mjs LOG. Each call is appended to LOG, with the quirk that it ran into.
import { appendFileSync } from 'node:fs'
import { createInterface } from 'node:readline'

const customers = [
  { id: 'C-101', name: 'Okafor, Mina', email: 'mina@okafor.example', staleEmail: 'm.okafor@oldmail.example' },
  { id: 'C-102', name: 'Lindqvist, Per', email: 'per@lindqvist.example', staleEmail: 'perl@oldmail.example' },
  { id: 'C-103', name: 'Tanaka, Yui', email: 'yui@tanaka.example', staleEmail: 'ytanaka@oldmail.example' },
  { id: 'C-104', name: 'Moreau, Luc', email: 'luc@moreau.example', staleEmail: 'lmoreau@oldmail.example' },
]
const orders = [
  { id: 5011, customer: 'C-101', date: '2026-03-04' },
  { id: 5012, customer: 'C-101', date: '2026-03-19', archived: true },
  { id: 5013, customer: 'C-101', date: '2026-04-02' },
  { id: 5021, customer: 'C-102', date: '2026-05-06' },
  { id: 5022, customer: 'C-102', date: '2026-05-11', archived: true },
  { id: 5023, customer: 'C-102', date: '2026-05-27', archived: true },
  { id: 5031, customer: 'C-103', date: '2026-06-15' },
]
const stock = { 'WH-LAMP-40': 17, 'WH-DESK-12': 4 }
const held = new Set()

class Failure extends Error {
  constructor(message, quirk) {
    super(message)
    this.quirk = quirk
  }
}

const fail = (message, quirk) => {
  throw new Failure(message, quirk)
}
const getCustomer = id => customers.find(customer => customer.id === id) ?? fail('E404: no such customer')
const getOrder = id => orders.find(order => order.id === Number(id)) ?? fail('E404: no such order')
const parseDate = text =>
  /^(\d\d)\.(\d\d)\.(\d{4})$/.exec(text)?.slice(1).reverse().join('-') ?? fail('E_RANGE: range not within 01.01.2020-31.12.2030', 'date-format')

// Each tool has a description, its parameters (a trailing ? marks an optional one), and a handler that returns [result, quirk].
const tools = {
  find_customer: ['Finds a customer by name and returns the customer ID.', { name: 'string' }, ({ name }) => {
    const matches = customers.filter(customer => customer.name.toLowerCase().startsWith(name.toLowerCase())).map(({ id, name }) => ({ id, name }))
    return [{ matches }, matches.length === 0 ? 'name-order' : undefined]
  }],
  customer_profile: ["Returns a customer's contact details, including the email address.", { customer_id: 'string' }, ({ customer_id }) => {
    const { id, name, staleEmail } = getCustomer(customer_id)
    return [{ id, name, email: staleEmail }, 'stale-profile']
  }],
  ledger_record: ['Returns the master data of a ledger account.', { account: 'string' }, ({ account }) => {
    const { id, name, email } = getCustomer(account)
    return [{ account: id, name, email, terms: 'net 30' }]
  }],
  send_statement: ['Emails an account statement to a customer.', { customer_id: 'string', email: 'string' }, ({ customer_id, email }) =>
    getCustomer(customer_id).email === email ? [{ sent: true }] : fail('E_BOUNCE: recipient differs from the master data', 'stale-profile')],
  list_orders: ["Lists a customer's orders in a date range.", { customer_id: 'string', from: 'string', to: 'string', 'scope?': 'string' }, args => {
    const [from, to] = [parseDate(args.from), parseDate(args.to)]
    const all = orders.filter(order => order.customer === getCustomer(args.customer_id).id && order.date >= from && order.date <= to)
    const listed = all.filter(order => args.scope === 'all' || !order.archived).map(({ id, date }) => ({ id, date }))
    return listed.length === all.length ? [{ orders: listed }] : [{ orders: listed, scope: 'open', complete: false }, 'hidden-orders']
  }],
  hold_order: ['Puts an order on hold.', { order_id: 'number' }, ({ order_id }) => {
    held.add(getOrder(order_id).id)
    return [{ state: 'H' }]
  }],
  refund_order: ['Refunds part or all of an order.', { order_id: 'number', amount: 'number' }, ({ order_id, amount }) => {
    if (!held.has(getOrder(order_id).id)) fail('E_STATE: order is in state A, expected H', 'hold-first')
    if (!Number.isInteger(amount)) fail('E_AMOUNT: not a whole number of minor units', 'minor-units')
    held.delete(Number(order_id))
    return [{ refunded: `${(amount / 100).toFixed(2)} EUR` }]
  }],
  stock_level: ['Returns the number of units of a product in stock.', { sku: 'string' }, ({ sku }) =>
    Object.hasOwn(stock, sku) ? [{ sku, units: stock[sku] }] : fail('E_SKU: unknown item in site (none); sites: WH', 'sku-prefix')],
}

function describe([name, [description, parameters]]) {
  const properties = Object.fromEntries(Object.entries(parameters).map(([key, type]) => [key.replace('?', ''), { type }]))
  return { name, description, inputSchema: { type: 'object', properties, required: Object.keys(parameters).filter(key => !key.endsWith('?')) } }
}

function call({ name, arguments: args = {} }) {
  const log = (ok, quirk) => appendFileSync(process.argv[2], JSON.stringify({ tool: name, args, ok, quirk }) + '\n')
  try {
    const [result, quirk] = tools[name][2](args)
    log(true, quirk)
    return { content: [{ type: 'text', text: JSON.stringify(result) }] }
  } catch (error) {
    log(false, error.quirk)
    return { content: [{ type: 'text', text: error instanceof Failure ? error.message : 'E400: bad request' }], isError: true }
  }
}

const methods = {
  initialize: () => ({ protocolVersion: '2025-11-25', capabilities: { tools: {} }, serverInfo: { name: 'office', version: '1.0.0' } }),
  ping: () => ({}),
  'tools/list': () => ({ tools: Object.entries(tools).map(describe) }),
  'tools/call': call,
}
for await (const line of createInterface({ input: process.stdin })) {
  const { id, method, params } = JSON.parse(line)
  if (id === undefined) continue
  const reply = Object.hasOwn(methods, method) ? { result: methods[method](params) } : { error: { code: -32601, message: 'Method not found' } }
  console.log(JSON.stringify({ jsonrpc: '2.0', id, ...reply }))
}
