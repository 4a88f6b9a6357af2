import t from 'tap'
import { AGGREGATE_FUNCTIONS } from '../../../../plugins/add-ons/search/language/expressions/aggregates.js'
import { Compiler } from '../../../../plugins/add-ons/search/language/expressions/compiler.js'
import {
  EVENT_COLUMNS,
  eventColumnReader
} from '../../../../plugins/add-ons/search/language/expressions/event-columns.js'
import { FUNCTIONS } from '../../../../plugins/add-ons/search/language/expressions/functions.js'
import { Search, type SearchOptions } from '../../../../plugins/add-ons/search/language/index.js'
import { Parser } from '../../../../plugins/add-ons/search/language/syntax/parser.js'
import { toText } from '../../../../plugins/add-ons/search/language/values/value.js'
import { TaggedEvent } from '../../../../src/wire/generated/dcb.js'
import { Event, QueryEventsResponse } from '../../../../src/wire/generated/event.js'
import {
  decodeMessage,
  encodeMessage,
  encodeTypedMap,
  readEmbeddedMessage,
  readEventContent,
  readTypedList,
  readTypedMap
} from '../../../../src/wire/index.js'

const NOW_MS = Date.UTC(2027, 0, 1, 10, 5, 7, 123)
const ORDER = '{"id":9007199254740993,"paid":true,"total":10.0,"lines":[{"n":1},{"n":5}],"a b":{"c":null}}'

/** Creates an event with a timestamp `hours` in the past. */
function event(data: string, type = 'Paid', hours = 0): Buffer {
  const head = {
    messageIdentifier: 'e',
    aggregateIdentifier: 'order',
    aggregateSequenceNumber: hours,
    aggregateType: 'Order'
  }
  const payload = { type, revision: '', data: Buffer.from(data) }
  return Buffer.concat([
    encodeMessage(Event, {
      ...head,
      timestamp: NOW_MS - hours * 3_600_000,
      payload,
      metaData: {},
      snapshot: false
    }),
    encodeTypedMap(7, Object.entries({ big: 9007199254740993n, ratio: 7, flag: true, 'a.b': 'x' }))
  ])
}

function start(query: string, options: Partial<SearchOptions> = {}): Search {
  return new Search({
    query,
    nowMs: NOW_MS,
    hasTags: false,
    defaultLimit: 4,
    rowsMax: 5,
    rowBytesMax: 4096,
    ...options
  })
}

/** Returns the table as seen by a client that fetches the changes after every `step` events. */
function tableOf(query: string, step = 1): string {
  const search = start(query)
  const rows = new Map<string, string>()
  for (const [token, type] of [...'BABCAB'].entries()) {
    search.add(event(`{"n":${token}}`, type, 5 - token), token)
    for (const message of (token + 1) % step === 0 ? search.waiting.take(100, 1e6) : []) {
      const row = readEmbeddedMessage(message, 2)!
      const [id, values] = [readTypedList(row, 1).join(), [...readTypedMap(row, 3).values()]]
      if (values.length > 0) rows.set(id, values.join())
      else if (!rows.delete(id)) throw new Error(`row ${id} was never sent`)
    }
  }
  return [...rows.values()].sort().join(' ')
}

function eventExpression(text: string) {
  const evaluate = new Compiler(EVENT_COLUMNS).compile(new Parser(text).query(0).stages[0]!)
  return (stored: Buffer, token: number) =>
    evaluate(eventColumnReader(readEventContent(stored, token), token), [])
}

t.test('evaluates expressions', async t => {
  const xml = `'<o xmlns="urn:x" id="7"><l>1</l><l>2.5</l></o>'`
  for (const [expression, expected] of Object.entries({
    '[1 + 2 * 3 - 4 - 1, -token * 2, 7 % 4, -(5, 2), 1e2, .1 + .2]': '[2,-6,3,3,100,0.3]',
    '[7 / 2, -7 / 2, 7.0 / 2, 1 / 0.3, metaData.ratio / 2]': '[4,-4,3.5,3,3.5]',
    '[1 = 1.0, 1 <> 2, "10" < 9, metaData.none < -5, metaData.none = ""]': '[true,true,true,true,false]',
    '[NOT 1 = 2 and 1 = 2, 1 = 1 or 1 / 0 = 1 and 1 = 2, and("true", metaData.flag)]': '[false,true,true]',
    '[token in [1, 3], token in 4, ["ab"] contains "a", "a" + 1 contains "a1"]': '[true,false,false,true]',
    '[payloadType match "P\\w+", match(payloadType, "ai"), match("a", lower("A"))]': '[true,false,true]',
    '[metaData.big + 2, metaData.a.b, metadata("a.b"), metaData.constructor]':
      '[9007199254740995,"x","x",null]',
    '[substring("abc", 1, 2), substring("abc", 9), left("abc", 9), right("abc", 0), right("abc", 4)]':
      '["b","","abc","","abc"]',
    'concat([upper("a\\"b"), length("abc")], "-")': 'A"B-3',
    'jsonpath(payloadData, "$")': ORDER,
    '[jsonpath(payloadData, "$.total") / 4, jsonpath(payloadData, "lines[-1].n")]': '[2.5,5]',
    '[jsonpath(payloadData, "$.lines[?(@.n > 2)].n"), jsonpath(payloadData, "$..id")]':
      '[[5],[9007199254740993]]',
    '[jsonpath("{", "$.a"), jsonpath(payloadData, "$.__proto__"), xpath("<a", "/a")]': '[null,null,null]',
    [`[xpath(${xml}, "/o/@id"), xpath(${xml}, "sum(//l)", "NUMBER"), xpath(${xml}, "//l", "NODESET")]`]:
      '["7",3.5,["1","2.5"]]',
    'xpath(\'<!DOCTYPE a [<!ENTITY x SYSTEM "file:///etc/passwd">]><a>&x;</a>\', "/a")': 'null',
    'formatDate(timestamp, "EEE d MMM yy \'at\' h:mm:ss.SSS a XXX, YYYY-ww", "Asia/Kolkata")':
      'Fri 1 Jan 27 at 3:35:07.123 PM +05:30, 2026-53',
    'formatDate(timestamp + 14 * 3600000, "G W F H k K z Z", "UTC")': 'AD 0 1 0 24 0 UTC +0000',
    'formatDate(timestamp + 10 * 86400000, "W F H k K z Z", "GMT+3")': '2 2 13 13 1 GMT+03:00 +0300',
    '[1 <= 1, 2 <= 1, 1 >= 1, 1 >= 2, metaData.none contains "null"]': '[true,false,true,false,false]',
    [`[xpath(${xml}, "//l", "NODE"), xpath(${xml}, "//x", "NODE"), xpath("{}", "/a")]`]: '["1",null,null]',
    'jsonpath(\'{"a":1,"a":2}\', "a")': '2',
    '[day(timestamp, "GMT-11"), minute(timestamp, "UTC"), timestamp > "2027", timestamp % 1000]':
      '["31","05",true,123]'
  }))
    t.equal(toText(eventExpression(expression)(event(ORDER), 3)), expected, expression)
})

t.test('each function and column has the wire type that clients expect', async t => {
  const json = (path: string) => `jsonpath(payloadData, "${path}")`
  const whole = json('$.lines[1].n')
  const expressions = {
    textValue: [
      '"a"; [1]; list(1); "a" + 1; upper("a"); lower("a"); substring("ab", 1); left("a", 1); right("a", 1); concat([1], "")',
      'formatdate(0); year(0); month(0); week(0); day(0); hour(0); minute(0); min(payloadType); metadata("a.b")',
      'timestamp; metaData; eventIdentifier; aggregateIdentifier; aggregateType; payloadType; payloadRevision; payloadData',
      `${json('$.lines')}; ${json('$.lines[0]')}; ${json('$..n')}; jsonpath('{"a":"1"}', "a")`,
      'xpath("<a>1</a>", "/a"); xpath("<a>1</a>", "/a", "STRING"); xpath("<a/>", "/a", "NODE"); xpath("<a/>", "/a", "NODESET")'
    ],
    numberValue: [
      '1; 1e2; 1 + 1; 1 - 1; 2 * 2; 7 / 2; 7.5 % 2; length("a"); token; aggregateSequenceNumber; metaData.big',
      'count(); min(1); max(1); sum(1); avg(1.0); xpath("<a>1</a>", "/a", "NUMBER")',
      `${json('$.id')}; jsonpath("1152921504606846976", "$"); ${whole} % 2`
    ],
    doubleValue: [
      '1.0; 1.5 + 1; 7.0 / 2; 1e19; avg(1.5); metaData.ratio; xpath("<a>1.5</a>", "/a", "NUMBER")',
      `${whole}; ${json('$.total')}; jsonpath("0", "$"); jsonpath("-1e18", "$"); jsonpath("1e30", "$")`,
      `max(${whole}); sum(${whole}); ${whole} * 2; 1 - ${whole}`
    ],
    booleanValue: [
      '1 = 1; 1 != 1; 1 <> 1; 1 < 1; 1 <= 1; 1 > 1; 1 >= 1; 1 in [1]; 1 and 1; 1 or 1; not 1; contains(1, 1); match(1, "1")',
      `metaData.flag; ${json('$.paid')}`
    ],
    none: [`metaData.none; ${json('$.none')}`]
  }
  const tested = new Set<string>()
  for (const [type, lines] of Object.entries(expressions))
    for (const expression of lines.flatMap(line => line.split('; '))) {
      const [term] = new Parser(expression).query(0).stages
      if (term?.kind === 'call') tested.add(term.name)
      const search = start(`select(${expression} as v)`)
      search.add(event(ORDER), 0)
      const { data } = decodeMessage(QueryEventsResponse, search.waiting.take(1, 1)[0]!)
      t.equal(data?.$case === 'row' && (data.value.values.v?.data?.$case ?? 'none'), type, expression)
    }
  const untested = [...FUNCTIONS.keys(), ...AGGREGATE_FUNCTIONS.keys()].filter(name => !tested.has(name))
  t.same(untested, [], 'every function is covered')
})

t.test('the result table does not depend on how often changes are fetched', async t => {
  for (const [query, expected] of Object.entries({
    'select(token)': '2 3 4 5',
    'payloadType = "B" | limit(2) | select(token as t) | select(t, token)': '2, 5,',
    'limit(0)': '',
    'select(token) | limit()': '0 1 2 3 4 5',
    'limit(3) | substring(payloadData, 5, 6)': '3 4 5',
    'limit(2) | sortby(-token) | select(token)': '4 5',
    'limit(1) | count()': '6',
    'select(token) | last day | LAST 1.5 hrs': '4 5',
    'count(payloadType = "A")': '2',
    'groupby(payloadType, count(), min(token), max(token), avg(token), sum(token))':
      'A,2,1,4,2.5,5 B,3,0,5,2.33333333,7 C,1,3,3,3,3',
    'groupby([payloadType, token > 2], count()) | limit(2)': 'B,true,1 C,true,1',
    'groupby(payloadType, count() as n) | n < 3': 'A,2 C,1'
  }))
    for (const step of [1, 3, 6]) t.equal(tableOf(query, step), expected, query)
})

t.test('sortby attaches the values by which the client sorts', async t => {
  const search = start('sortby(payloadType, -token)')
  search.add(event('{}'), 7)
  const [message] = search.waiting.take(1, 1e6)
  t.equal(readTypedList(readEmbeddedMessage(message!, 2)!, 2).join(), 'Paid,-7')
})

t.test('columns get unique default names', async t => {
  const { columns } = start(
    'select(1, "a", 1 + 1, 1 >= 1, metadata("k"), upper("a"), upper("b"), token as "my token")'
  )
  t.equal(columns.join(), 'value,a,plus,gteq,metaData.k,upper,upper_2,my token')
})

t.test('narrows the scope only by conditions that every row must satisfy', async t => {
  t.has(start('token > 4 and token < 9 | token <= 7').scope, { fromToken: 5, toToken: 7 })
  for (const query of ['token > 4 or token < 2', 'not token > 4', 'select(9 as token) | token > 4'])
    t.equal(start(query).scope.fromToken, 0, query)
  t.equal(start('aggregateIdentifier = "a"').columns[0], 'eventIdentifier')
  t.equal(start('timestamp > 5 and timestamp >= 9 and timestamp < 20').scope.sinceMs, 9)
  for (const [window, agoMs] of Object.entries({
    '90 secs': 90_000,
    '2 minutes': 120_000,
    week: 604_800_000
  }))
    t.equal(start(`last ${window}`).scope.sinceMs, NOW_MS - agoMs, window)
  const nowMs = new Date(2027, 2, 31).getTime()
  t.equal(start('last month', { nowMs }).scope.sinceMs, new Date(2027, 1, 28).getTime())
})

t.test('an error reports its position and what was expected', async t => {
  for (const [query, message] of Object.entries({
    'token = ': /character 9 .*expected a column.*found the end/,
    'select(token': /character 13 .*a comma or \)/,
    'token = "a': /character 9 .*closing "/,
    'payloadtype = 1': /character 1 .*payloadType.*found payloadtype/,
    'select(constructor(1))': /character 8 .*functions avg/,
    'upper(token)': /expected a condition/,
    'select(left("a"))': /at least 2 arguments/,
    'last 2 moons': /character 8 .*second, minute/,
    'limit(6)': /0 to 5/,
    'formatDate(timestamp, "q")': /one of the letters .* found q/,
    'select(xpath("<a/>", "/a", "LIST"))': /one of STRING, NUMBER, NODE, NODESET/,
    'token = 1e999999': /fewer digits/,
    ['('.repeat(200)]: /100 levels/,
    [' '.repeat(20_000)]: /maximum length of 16384/,
    'match(token, "(a)\\1")': /linear time/,
    'select(jsonpath(token, "$[?match(@, \'(a+)+b\')]"))': /linear time/,
    'select(jsonpath(token, "$[(process.exit())]"))': /character 8 .*jsonpath failed/,
    [`select(1.5 as n)${' | select(n * n as n)'.repeat(40)}`]: /more than 4000 digits/,
    'select(1 / token)': /character 10 .*zero \(event e\)/
  }))
    t.throws(() => tableOf(query), { code: 'AXONIQ-2511', message }, query.slice(0, 50))
})

t.test('limits the number of groups and the size of rows', async t => {
  t.throws(() => tableOf('groupby(token)'), { code: 'AXONIQ-2002' })
  const search = start('groupby(payloadData, max(payloadData), count())')
  search.add(event('é'.repeat(9000)), 0)
  t.throws(() => search.waiting.take(1, 1), { code: 'AXONIQ-2002' }, 'the keys alone are too large')
  const plain = start('select(payloadData, payloadData, payloadType)')
  plain.add(event('é'.repeat(9000)), 0)
  const [row] = plain.waiting.take(1, 1)
  t.ok(row!.length <= 4096)
  t.match(row!.toString(), /… \(\d+ more bytes\).*Paid/s)
})

t.test('a row is truncated before it is encoded, and its long strings get equal shares', async t => {
  const columns = Array.from({ length: 20 }, () => 'a').join()
  const search = start(`select(payloadData as a) | select(${columns}, "short")`)
  search.add(event('é'.repeat(500_000)), 0)
  const before = process.memoryUsage().arrayBuffers
  const [row] = search.waiting.take(1, 1)
  t.ok(process.memoryUsage().arrayBuffers - before < 500_000)
  t.ok(row!.length <= 4096 && row!.length > 3000)
  const values = new Set(readTypedMap(readEmbeddedMessage(row!, 2)!, 3).values())
  t.match([...values], [/^é{50,}… \(\d+ more bytes\)$/, 'short'])
})

t.test('the row size limit also holds for the row as JSON', async t => {
  for (const text of ['\x01'.repeat(3000), '€\x01'.repeat(3000), 'é\x01\x01'.repeat(3000)]) {
    const search = start('select(payloadData)')
    search.add(event(text), 0)
    const [value] = readTypedMap(readEmbeddedMessage(search.waiting.take(1, 1)[0]!, 2)!, 3).values()
    t.ok(Buffer.byteLength(JSON.stringify(value)) <= 4096)
    t.ok(text.startsWith(String(value).replace(/… \(\d+ more bytes\)$/, '')))
  }
})

t.test('refuses to build a huge string', async t => {
  const million = `select("x" as a)${' | select(a + a as a)'.repeat(20)}`
  const list = `[${Array(33).fill('a')}]`
  for (const stages of [
    ' | select(a + a as a)'.repeat(6),
    ` | select(concat(${list}, ""))`,
    ` | select(concat([${Array(34).fill(1)}], a))`,
    ` | select(${list})`,
    ` | groupby(${list})`
  ])
    t.throws(() => start(million + stages).add(event(''), 0), {
      code: 'AXONIQ-2002',
      message: /builds a string/
    })
})

t.test('an event with tags has the same columns', async t => {
  const tagged = encodeMessage(TaggedEvent, {
    event: {
      identifier: 'e',
      timestamp: 0,
      name: 'Joined',
      version: '2',
      payload: Buffer.from('p'),
      metadata: { k: 'v' }
    },
    tag: [{ key: Buffer.from('course'), value: Buffer.from('17') }]
  })
  const evaluate = eventExpression('[payloadType, payloadRevision, payloadData, metaData.k, tags]')
  t.equal(toText(evaluate(Buffer.concat([Buffer.of(0), tagged]), 0)), '["Joined","2","p","v",["course=17"]]')
})
