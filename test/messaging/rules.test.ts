import t from 'tap'
import {
  checkProperties,
  findIneffectiveProperty,
  ignoredProperties
} from '../../src/cluster/metadata/context-properties.js'
import { matchesName, NO_RULES, rulesOf } from '../../src/messaging/rules.js'

const ORDERS = {
  'consistency.orders.queries': 'FindOrder, shop.List*',
  'consistency.orders.processor': 'orders'
}
const PAYMENTS = { 'idempotency.payments.commands': 'Pay' }

t.test('rules are read from the properties of a context, with defaults', async t => {
  const properties = { ...ORDERS, ...PAYMENTS, team: 'sales' }
  t.match(rulesOf(properties), {
    consistency: [
      {
        name: 'orders',
        queries: ['FindOrder', 'shop.List*'],
        consumer: { kind: 'processor', name: 'orders' },
        timeoutMs: 5000
      }
    ],
    idempotency: [{ name: 'payments', commands: ['Pay'], key: undefined, onDuplicate: 'succeed' }]
  })
  t.same(ignoredProperties(properties), ['team'])
})

t.test('a rule is turned off by unsetting its messages', async t => {
  const change = { 'consistency.orders.queries': '' }
  checkProperties(change, ORDERS)
  t.same(rulesOf({ ...ORDERS, ...change }), NO_RULES)
})

t.test('a change that would leave a bad rule is refused with the reason', async t => {
  const names = Array.from({ length: 101 }, (_, i) => `a${i}`)
  const cases: [Record<string, string>, RegExp][] = [
    [{ 'consistency.queries': 'A' }, /must have the form consistency\.RULE\.SETTING/],
    [{ 'consistency.orders.query': 'A' }, /The settings are queries, processor/],
    [{ 'idempotency.a b.commands': 'A' }, /name of the rule/],
    [{ 'consistency.other.stream': 's' }, /consistency\.other\.queries must be set too/],
    [{ 'consistency.orders.stream': 's' }, /exactly one of/],
    [{ 'consistency.orders.processor': '' }, /exactly one of/],
    [{ 'consistency.orders.queries': '*a*' }, /at most one \*/],
    [{ 'consistency.orders.queries': ',' }, /up to 100 names/],
    [{ 'consistency.orders.queries': names.join() }, /up to 100 names/],
    [{ 'consistency.orders.events': 'Order*' }, /without \*/],
    [{ 'consistency.orders.timeout': '5' }, /a duration/],
    [{ 'consistency.orders.timeout': '2m' }, /a duration/],
    [{ 'idempotency.payments.on-duplicate': 'ignore' }, /succeed or fail, not "ignore"/],
    [{ 'consistency.orders.on-timeout': 'wait' }, /fail or stale, not "wait"/],
    ...['$.', '$..id', '$.ids[0]', '$[0]', '$.*'].map((path): [Record<string, string>, RegExp] => [
      { 'idempotency.payments.key': path },
      /a field such as/
    ]),
    // These sort first, so the rule beyond the limit is a stored one.
    [
      Object.fromEntries(names.slice(2).map(name => [`idempotency.${name}.commands`, name])),
      /at most 100 rules/
    ]
  ]
  for (const [change, message] of cases)
    t.throws(() => checkProperties(change, { ...ORDERS, ...PAYMENTS }), { code: 'AXONIQ-2311', message })
})

t.test('a stored rule that is invalid is reported, and affects no other rule', async t => {
  const stored = { ...ORDERS, 'consistency.orders.timeout': 'soon' }
  t.match(findIneffectiveProperty(stored, false), { reason: /timeout must be a duration/ })
  checkProperties(PAYMENTS, stored)
  checkProperties({ 'consistency.orders.processor': '' }, stored)
  t.match(rulesOf({ ...stored, ...PAYMENTS }), { consistency: { length: 0 }, idempotency: { length: 1 } })
})

t.test('a star stands for any text', async t => {
  const patterns = ['aba', 'ab', '*', 'a*', '*ba', 'ab*a', 'ab*ba', 'b*', 'a.a']
  t.same(
    patterns.filter(pattern => matchesName(pattern, 'aba')),
    ['aba', '*', 'a*', '*ba', 'ab*a']
  )
})
