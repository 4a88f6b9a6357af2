import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { missingProgram } from '../../../support/client-checks.js'
import { isAppend, type Operation, type Outcome, type Request } from '../history.js'
import { Porcupine, type Recording } from './check.js'

/** The times of the call and the response, the request, and its outcome. */
type Call = [callNs: number, returnNs: number, request: Request, outcome: Outcome]
/** The values in the final log, and the calls. */
type Case = [claim: string, log: number[], ...calls: Call[]]

const OK: Outcome = { kind: 'ok' }
const UNKNOWN: Outcome = { kind: 'unknown' }
const REFUSED: Outcome = { kind: 'fail' }
const CONFLICT: Outcome = { kind: 'fail', reason: 'conflict' }
const KEY_REUSED: Outcome = { kind: 'fail', reason: 'keyReused' }
const READ: Request = { kind: 'read' }
const AGGREGATE: Request = { kind: 'readAggregate', aggregate: 1 }
const SOURCE: Request = { kind: 'source', criteria: [['a']], from: 0 }

const append = (values: number[], expected: number, aggregate = 1): Request => ({
  kind: 'append',
  values,
  aggregate,
  expected
})
const tagged = (value: number, tags: string[], more = {}): Request => ({
  kind: 'appendTagged',
  values: [value],
  tags,
  ...more
})
const keyed = (value: number, more = {}) => tagged(value, ['a'], { key: 'k', ...more })
const storedAt = (token: number): Outcome => ({ kind: 'ok', token })
const repeatOf = (token: number): Outcome => ({ kind: 'ok', token, isRepeat: true })
const length = (length: number): Outcome => ({ kind: 'ok', length })
const events = (values: number[], numbers: number[], length = 0): Outcome => ({
  kind: 'ok',
  values,
  numbers,
  length
})

const legal: Case[] = [
  ['concurrent appends in either order', [2, 1], [1, 4, append([1], 0), OK], [2, 5, append([2], 0, 2), OK]],
  [
    'an unknown outcome that never takes effect',
    [2],
    [1, 2, append([1], 0), UNKNOWN],
    [3, 4, append([2], 0), OK]
  ],
  [
    'an unknown outcome that takes effect much later',
    [2, 1],
    [1, 2, append([1], 1), UNKNOWN],
    [3, 4, READ, length(0)],
    [5, 6, append([2], 0), OK],
    [7, 8, READ, length(1)],
    [9, 10, AGGREGATE, events([2, 1], [0, 1])]
  ],
  [
    'a conflict with an unknown outcome',
    [1],
    [1, 2, append([1], 0), UNKNOWN],
    [3, 4, append([2], 0), CONFLICT]
  ],
  [
    'a condition that an earlier or a partial match does not violate',
    [1, 2, 3],
    [1, 2, tagged(1, ['a', 'b']), storedAt(0)],
    [3, 4, tagged(2, ['a']), storedAt(1)],
    [5, 6, tagged(3, ['a'], { criteria: [['a', 'b']], from: 1 }), storedAt(2)]
  ],
  [
    'a repeat whose condition no longer holds',
    [1],
    [1, 2, keyed(1), UNKNOWN],
    [3, 4, keyed(2, { criteria: [['a']] }), repeatOf(0)],
    [5, 6, keyed(3, { payload: 1 }), KEY_REUSED]
  ]
]

const illegal: Case[] = [
  ['a lost append', [], [1, 2, append([1], 0), OK]],
  ['a part of a transaction', [1], [1, 2, append([1, 2], 0), UNKNOWN]],
  [
    'a transaction that is not contiguous',
    [1, 3, 2],
    [1, 4, append([1, 2], 0), OK],
    [2, 3, append([3], 0, 2), OK]
  ],
  ['an event that is stored twice', [1, 1], [1, 2, tagged(1, ['a']), UNKNOWN]],
  ['a refused append that is stored', [1], [1, 2, append([1], 0), REFUSED]],
  [
    'appends against their real-time order',
    [2, 1],
    [1, 2, append([1], 0), OK],
    [3, 4, append([2], 0, 2), OK]
  ],
  ['a wrong token', [1], [1, 2, tagged(1, ['a']), storedAt(1)]],
  ['a gap in the sequence numbers', [1], [1, 2, append([1], 1), OK]],
  ['a conflict without a cause', [], [1, 2, append([1], 0), CONFLICT]],
  [
    'an unknown outcome that violates its condition',
    [1, 2],
    [1, 2, tagged(1, ['b']), storedAt(0)],
    [3, 4, tagged(2, ['a'], { criteria: [['a'], ['b']] }), UNKNOWN]
  ],
  [
    'a read of an append that has not been called',
    [1],
    [1, 2, READ, length(1)],
    [3, 4, append([1], 0), UNKNOWN]
  ],
  ['a read of an append that is then lost', [], [1, 2, append([1], 0), UNKNOWN], [3, 4, READ, length(1)]],
  [
    'a read that sees less than an earlier one',
    [1],
    [1, 2, append([1], 0), UNKNOWN],
    [3, 4, READ, length(1)],
    [5, 6, AGGREGATE, events([], [])]
  ],
  [
    'a stale read that overlaps a lone one',
    [1],
    [1, 2, append([1], 0), OK],
    [3, 6, AGGREGATE, events([], [])],
    [4, 5, READ, length(1)]
  ],
  [
    'a source that lacks an event below its marker',
    [1],
    [1, 4, tagged(1, ['a']), storedAt(0)],
    [2, 3, SOURCE, events([], [], 1)]
  ],
  ['a key that is stored twice', [1, 2], [1, 2, keyed(1), UNKNOWN], [3, 4, keyed(2), storedAt(1)]],
  ['a repeat of nothing', [], [1, 2, keyed(1), repeatOf(0)]],
  ['a repeat with the wrong token', [1], [1, 2, keyed(1), storedAt(0)], [3, 4, keyed(2), repeatOf(1)]],
  [
    'a repeat that conflicts with its first attempt',
    [1],
    [1, 2, keyed(1), UNKNOWN],
    [3, 4, keyed(2, { criteria: [['a']] }), CONFLICT]
  ],
  [
    'a repeat with another payload',
    [1],
    [1, 2, keyed(1), storedAt(0)],
    [3, 4, keyed(2, { payload: 1 }), repeatOf(0)]
  ]
]

t.test('the model for Porcupine', { skip: missingProgram('go') ?? false, timeout: 400_000 }, async t => {
  const porcupine = await Porcupine.build()
  t.teardown(() => porcupine.remove())
  for (const [claim, log, ...calls] of legal)
    t.equal((await porcupine.check(recordingOf(log, calls))).result, 'Ok', `accepts ${claim}`)
  for (const [claim, log, ...calls] of illegal)
    t.equal((await porcupine.check(recordingOf(log, calls))).result, 'Illegal', `rejects ${claim}`)

  t.test('keeps a history that is not linearizable', t =>
    keepsEvidence(
      t,
      porcupine.demandLinearizable('x', recordingOf([], [[1, 2, READ, length(1)]])),
      /not linearizable/
    )
  )

  t.test('fails if the search times out', t => {
    // Porcupine tries every subset of the correct reads before it gives up on the wrong one.
    const calls = Array.from({ length: 60 }, (_, i): Call => [i, 100, READ, length(i === 59 ? 1 : 0)])
    return keepsEvidence(t, porcupine.demandLinearizable('x', recordingOf([], calls), 50), /timed out/)
  })
})

async function keepsEvidence(t: Test, check: Promise<unknown>, expected: RegExp): Promise<void> {
  const message = await check.then(String, (error: Error) => error.message)
  t.match(message, expected)
  const directory = / in (.*myelin-history-\w+)$/.exec(message)![1]!
  for (const file of ['history.json', 'visualization.html']) t.ok(existsSync(join(directory, file)), file)
  rmSync(directory, { recursive: true })
}

function recordingOf(values: readonly number[], calls: readonly Call[]): Recording {
  const operations = calls.map(
    ([callNs, returnNs, request, outcome], client): Operation => ({
      client,
      node: 'a',
      callNs,
      returnNs,
      request,
      outcome
    })
  )
  const log = values.map(value => {
    const { request } = operations.find(({ request }) => isAppend(request) && request.values.includes(value))!
    if (request.kind !== 'append') return { value, aggregate: 0, sequence: 0 }
    return {
      value,
      aggregate: request.aggregate,
      sequence: request.expected! + request.values.indexOf(value)
    }
  })
  return { operations, log }
}
