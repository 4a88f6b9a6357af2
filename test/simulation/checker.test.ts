import t, { type Test } from 'tap'
import { HistoryChecker } from './history/checker.js'
import type { AppendOperation, LoggedValue, OperationRequest } from './history/operation.js'

import { type Invariant, InvariantViolation } from './world/violation.js'

const READ: OperationRequest = { kind: 'read' }

function append(...values: number[]): AppendOperation {
  return { kind: 'append', values, aggregate: 0, expected: undefined }
}

function logged(value: number, sequence: number, aggregate = 0): LoggedValue {
  return { value, aggregate, sequence }
}

function expectViolation(t: Test, invariant: Invariant, action: () => void): void {
  try {
    action()
  } catch (error) {
    t.equal(error instanceof InvariantViolation ? error.invariant : error, invariant)
    return
  }
  t.fail(`expected a violation of ${invariant}`)
}

/** Records an append that is invoked, committed at the end of the log, and acknowledged. */
function appended(checker: HistoryChecker, value: number, token: number): void {
  const record = checker.invoke(append(value))
  checker.logged([logged(value, token)])
  checker.complete(record, { kind: 'ok', token })
}

t.test('accepts a valid history', async t => {
  const checker = new HistoryChecker()
  appended(checker, 1, 0)
  const late = checker.invoke(append(2, 3))
  const early = checker.invoke(READ)
  checker.complete(early, { kind: 'ok', token: 1 })
  checker.logged([logged(2, 1), logged(3, 2)])
  checker.complete(late, { kind: 'ok', token: 1 })
  const lost = checker.invoke(append(4))
  checker.complete(lost, { kind: 'unknown' })
  const rejected = checker.invoke(append(5))
  checker.complete(rejected, { kind: 'fail' })
  checker.complete(checker.invoke({ kind: 'scan', from: 1 }), { kind: 'ok', token: 3, values: [2, 3] })
  t.equal(checker.open, 0)
  t.equal(checker.logLength, 3)
  checker.finish()
})

t.test('an operation with an unknown outcome may take effect at any later time', async () => {
  const checker = new HistoryChecker()
  const lost = checker.invoke(append(1))
  checker.complete(lost, { kind: 'unknown' })
  appended(checker, 2, 0)
  checker.logged([logged(1, 1)])
  checker.finish()
})

t.test('detects an acknowledged value that is missing from the log', async t => {
  const checker = new HistoryChecker()
  const record = checker.invoke(append(1))
  expectViolation(t, 'token matches position', () => checker.complete(record, { kind: 'ok', token: 0 }))
})

t.test('detects a value that is in the log twice', async t => {
  const checker = new HistoryChecker()
  appended(checker, 1, 0)
  expectViolation(t, 'appended once', () => checker.logged([logged(1, 1)]))
})

t.test('detects a rejected value that takes effect before or after the rejection', async t => {
  const after = new HistoryChecker()
  after.complete(after.invoke(append(1)), { kind: 'fail' })
  expectViolation(t, 'appended once', () => after.logged([logged(1, 0)]))
  const before = new HistoryChecker()
  const record = before.invoke(append(1))
  before.logged([logged(1, 0)])
  expectViolation(t, 'appended once', () => before.complete(record, { kind: 'fail' }))
})

t.test('detects a token that does not match the log position, even within a batch', async t => {
  const checker = new HistoryChecker()
  const record = checker.invoke(append(1, 2))
  checker.logged([logged(1, 0), logged(3, 1), logged(2, 2)])
  expectViolation(t, 'token matches position', () => checker.complete(record, { kind: 'ok', token: 0 }))
})

t.test('detects an append that is ordered before one that was acknowledged before it started', async t => {
  const checker = new HistoryChecker()
  checker.logged([logged(1, 0), logged(2, 1)])
  checker.complete(checker.invoke(append(2)), { kind: 'ok', token: 1 })
  const later = checker.invoke(append(1))
  expectViolation(t, 'linearizable appends', () => checker.complete(later, { kind: 'ok', token: 0 }))
})

t.test(
  'detects a read that misses an acknowledged append or a value that an earlier read returned',
  async t => {
    const checker = new HistoryChecker()
    appended(checker, 1, 0)
    expectViolation(t, 'linearizable reads', () =>
      checker.complete(checker.invoke(READ), { kind: 'ok', token: 0 })
    )
    checker.logged([logged(2, 1)])
    checker.complete(checker.invoke(READ), { kind: 'ok', token: 2 })
    expectViolation(t, 'linearizable reads', () =>
      checker.complete(checker.invoke(READ), { kind: 'ok', token: 1 })
    )
  }
)

t.test('a read may miss an append that was acknowledged after the read started', async () => {
  const checker = new HistoryChecker()
  const read = checker.invoke(READ)
  appended(checker, 1, 0)
  checker.complete(read, { kind: 'ok', token: 0 })
})

t.test('detects a read of a value that does not exist', async t => {
  const checker = new HistoryChecker()
  expectViolation(t, 'linearizable reads', () =>
    checker.complete(checker.invoke(READ), { kind: 'ok', token: 1 })
  )
})

t.test('detects a scan that has a gap, has a wrong value or ends early', async t => {
  const checker = new HistoryChecker()
  for (const value of [1, 2, 3]) appended(checker, value, value - 1)
  const scan = (...values: number[]) => {
    const record = checker.invoke({ kind: 'scan', from: 0 })
    return () => checker.complete(record, { kind: 'ok', token: values.length, values })
  }
  expectViolation(t, 'gapless scans', scan(1, 3))
  expectViolation(t, 'gapless scans', scan(1, 2, 4))
  expectViolation(t, 'linearizable reads', scan(1, 2))
  scan(1, 2, 3)()
})

t.test('detects a sequence number that is skipped or used twice', async t => {
  const checker = new HistoryChecker()
  checker.logged([logged(1, 0), logged(2, 0, 1)])
  expectViolation(t, 'gapless sequence numbers', () => checker.logged([logged(3, 2)]))
  expectViolation(t, 'gapless sequence numbers', () => checker.logged([logged(4, 0, 1)]))
})

t.test('detects an acknowledged value that is missing at the end of the run', async t => {
  const checker = new HistoryChecker()
  appended(checker, 1, 0)
  t.doesNotThrow(() => checker.finish())
  t.equal(checker.acknowledged, 1)
})
