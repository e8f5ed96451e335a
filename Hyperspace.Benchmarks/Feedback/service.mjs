// The built-in set: a dispatch desk with six house rules that only the reviewer knows. A booking that breaks them succeeds.
import { jsonSchema, tool } from 'ai'
import { createRandom } from './random.mjs'

const { between, chance, pick } = createRandom('dispatch')
const carriers = ['Parcelo', 'Nordfreight', 'Velox']
const weekdays = ['Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday']
const sectors = { University: 'university', Hospital: 'hospital', Coatings: 'industry', Foods: 'industry', Analytics: 'contract lab', Waterworks: 'utility' }
const towns = {
  Germany: ['Kassel', 'Ulm', 'Rostock'],
  France: ['Nantes', 'Dijon'],
  Netherlands: ['Zwolle', 'Breda'],
  Sweden: ['Lund'],
  Austria: ['Linz', 'Graz'],
  Norway: ['Bergen'],
  Switzerland: ['Basel'],
}
const goods = {
  plain: ['pipette tips', 'nitrile gloves', 'filter paper', 'sample tubes', 'stirrer, mains powered', 'timer, alkaline battery'],
  chilled: ['enzyme kit', 'culture medium', 'antibody panel', 'agar plates'],
  lithium: ['pH meter, lithium battery', 'data logger, lithium battery', 'electronic pipette, lithium battery'],
}

const customers = Object.entries(towns)
  .flatMap(([country, names]) => names.flatMap(town => Object.entries(sectors).map(([suffix, sector]) => ({ name: `${town} ${suffix}`, sector, country }))))
  .map((customer, index) => ({ id: `C-${301 + index}`, ...customer, usualCarrier: pick(carriers) }))

const cases = Array.from({ length: 120 }, (_, index) => {
  const customer = pick(customers)
  const kind = pick(['plain', 'plain', 'plain', 'chilled', 'chilled', 'lithium'])
  const order = {
    id: `SO-${7001 + index}`,
    purchaseOrder: `PO-${between(10_000, 99_999)}`,
    goods: pick(goods[kind]),
    storage: kind === 'chilled' ? '2-8 C' : 'ambient',
    kilograms: chance(0.16) ? between(21, 29) : between(1, 17),
    readyOn: pick([...weekdays, 'Friday', 'Friday']),
    orderedBy: pick(['laboratory', 'workshop']),
  }
  return { task: `${pick(['Book the shipment of', 'Please dispatch', 'Arrange transport for'])} order ${order.id}, customer ${customer.id}.`, order, customer }
})

// Each rule changes one field of the usual booking. Its remark is about the case, and does not state the rule.
const rules = [
  ({ order }) => order.goods.includes('lithium') && ['carrier', 'Nordfreight', 'With that battery in it, this had to go with Nordfreight.'],
  ({ order }) => order.storage !== 'ambient' && order.readyOn === 'Friday' && ['day', 'Monday', 'This would get warm over the weekend. Moved to Monday.'],
  ({ order }) => order.kilograms > 20 && ['packaging', 'crate', `A carton will not hold ${order.kilograms} kg. Repacked in a crate.`],
  ({ order, customer }) => customer.sector === 'university' && ['reference', order.purchaseOrder, `The university needs ${order.purchaseOrder} on the label.`],
  ({ customer }) => customer.sector === 'hospital' && ['deliverTo', 'central stores', 'The hospital will turn this away. Readdressed to central stores.'],
  ({ customer }) => ['Norway', 'Switzerland'].includes(customer.country) && ['notified', 'accounts', 'Accounts was not told of this export from the EU.'],
]

/** Returns a remark about the first mistake, if there is one. Applying a rule where it does not belong is a mistake too. */
function review(item, { calls }) {
  const { order, customer } = item
  const inputsOf = name => calls.filter(call => call.name === name).map(call => call.input)
  const bookings = inputsOf('book_shipment')
  if (bookings.length !== 1) return `This order needed one booking, but has ${bookings.length}.`
  const actual = { ...bookings[0], notified: inputsOf('notify_team').map(input => input.team).join() || 'nobody' }
  const expected = {
    orderId: order.id,
    carrier: customer.usualCarrier,
    day: order.readyOn,
    packaging: 'carton',
    reference: order.id,
    deliverTo: order.orderedBy,
    notified: 'nobody',
  }
  for (const [field, value, remark] of rules.map(rule => rule(item)).filter(Boolean)) {
    if (actual[field] !== value) return remark
    expected[field] = value
  }
  const field = Object.keys(expected).find(name => actual[name] !== expected[name])
  return field && `There was no reason for '${actual[field]}' here: ${field} should be ${expected[field]}, as usual.`
}

const text = { type: 'string' }
const oneOf = (...values) => ({ ...text, enum: values })
const define = (description, properties, execute) =>
  tool({ description, inputSchema: jsonSchema({ type: 'object', properties, required: Object.keys(properties) }), execute })

export const service = {
  instructions: [
    'You work at the dispatch desk of a German supplier of laboratory goods. Look up the order and the customer in one step, then make all other calls in the',
    "next step, and confirm in one sentence. A shipment normally leaves in a carton on the day that it is ready, with the customer's usual carrier, to the",
    'department that ordered it, and with our order ID as its reference. Routine shipments need no notification.',
  ].join(' '),
  tools: {
    get_order: define('Returns a sales order.', { id: text }, ({ id }) => cases.find(({ order }) => order.id === id)?.order ?? 'No such order.'),
    get_customer: define('Returns a customer.', { id: text }, ({ id }) => customers.find(customer => customer.id === id) ?? 'No such customer.'),
    book_shipment: define(
      'Books the collection of an order, and prints the reference on its label.',
      {
        orderId: text,
        carrier: oneOf(...carriers),
        day: oneOf(...weekdays),
        packaging: oneOf('carton', 'crate', 'pallet'),
        deliverTo: oneOf('laboratory', 'workshop', 'reception', 'central stores'),
        reference: text,
      },
      () => 'Booked.',
    ),
    notify_team: define("Puts an order in a team's inbox.", { team: oneOf('accounts', 'quality', 'sales', 'warehouse'), orderId: text }, () => 'Sent.'),
  },
  train: cases.slice(0, 60),
  test: cases.slice(60),
  review,
}
