import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { isAppend, type Operation } from '../history.js'
import type { Porcupine, Recording } from './check.js'

/** Faults are planted into at most this many operations, so that a long history takes no longer than a short one. */
const OPERATIONS_MAX = 5000

/** Returns a history that differs from a linearizable one by a single fault. */
type Plant = (recording: Recording) => Recording

const isConflict = ({ outcome }: Operation) => outcome.kind === 'fail' && outcome.reason === 'conflict'
const isRepeat = ({ outcome }: Operation) => outcome.kind === 'ok' && outcome.isRepeat === true
const isStored = (operation: Operation) =>
  isAppend(operation.request) && operation.outcome.kind === 'ok' && !isRepeat(operation)

const CLASSIC: Readonly<Record<string, Plant>> = {
  'a lost append': loseLastAppend,
  'a stale last token': recording => answerFromThePast(recording, 'read'),
  'a stale aggregate': recording => answerFromThePast(recording, 'readAggregate'),
  'a sequence number that is stored twice': recording => storeAnyway(recording, hasConflictedWithoutKey)
}

const DCB: Readonly<Record<string, Plant>> = {
  'a lost tagged append': loseLastAppend,
  'a stale source': recording => answerFromThePast(recording, 'source'),
  'a condition that is wrongly accepted': recording => storeAnyway(recording, hasConflictedWithoutKey),
  // Without a condition, nothing but the key forbids storing the events again.
  'a key that is stored twice': recording =>
    storeAnyway(recording, operation => isRepeat(operation) && !('criteria' in operation.request))
}

/**
 * Proves that the check can fail, and that the clients produce the operations that it needs. Plants one fault at a time into a linearizable
 * history from real nodes, and throws unless Porcupine finds each. Returns the names of the faults.
 */
export async function findPlantedFaults(
  porcupine: Porcupine,
  recording: Recording,
  isDcb: boolean
): Promise<string[]> {
  const intact = beginningOf(recording)
  await porcupine.demandLinearizable('the operations that faults are planted into', intact)
  const plants = isDcb ? DCB : CLASSIC
  for (const [name, plant] of Object.entries(plants))
    assert.equal((await porcupine.check(plant(intact))).result, 'Illegal', `Porcupine has missed ${name}`)
  return Object.keys(plants)
}

/** Returns the history as if it had ended with one of its acknowledged appends, and the calls then in flight had got no answer. */
function beginningOf({ operations, log }: Recording): Recording {
  const last = lastOf(operations.slice(0, OPERATIONS_MAX), isStored)
  const length = 1 + log.findIndex(({ value }) => value === valuesOf(last).at(-1))
  return {
    operations: operations
      .filter(({ callNs }) => callNs <= last.returnNs)
      .map(one =>
        one === last || one.returnNs < last.callNs ? one : { ...one, outcome: { kind: 'unknown' } }
      ),
    log: log.slice(0, length)
  }
}

/** Removes the events of the last acknowledged append, which no read has seen. */
function loseLastAppend({ operations, log }: Recording): Recording {
  return { operations, log: log.slice(0, -valuesOf(lastOf(operations, isStored)).length) }
}

/** Repeats a read at the end, with the result that it had before a later read of the same kind saw more. */
function answerFromThePast(recording: Recording, kind: Operation['request']['kind']): Recording {
  const reads = recording.operations.filter(one => one.request.kind === kind && one.outcome.kind === 'ok')
  const sizeOf = ({ outcome }: Operation) =>
    outcome.kind === 'ok' ? (outcome.values?.length ?? outcome.length!) : 0
  const isOutdated = (read: Operation) =>
    reads.some(other => sizeOf(other) > sizeOf(read) && isDeepStrictEqual(other.request, read.request))
  return withLast(recording, lastOf(reads, isOutdated))
}

function hasConflictedWithoutKey(operation: Operation): boolean {
  return isConflict(operation) && !('key' in operation.request)
}

/** Repeats an append that has stored nothing, and lets the store accept it this time. */
function storeAnyway(recording: Recording, isSuitable: (operation: Operation) => boolean): Recording {
  const { log } = recording
  const isSequenceTaken = ({ request }: Operation) =>
    request.kind !== 'append' ||
    log.some(({ aggregate, sequence }) => aggregate === request.aggregate && sequence === request.expected)
  const original = lastOf(recording.operations, one => isSuitable(one) && isSequenceTaken(one))
  const values = valuesOf(original).map(value => -value)
  const request = { ...original.request, values }
  const { aggregate = 0, expected = 0 } = request.kind === 'append' ? request : {}
  const { operations } = withLast(recording, {
    ...original,
    request,
    outcome: { kind: 'ok', token: log.length }
  })
  return {
    operations,
    log: [...log, ...values.map((value, i) => ({ value, aggregate, sequence: expected + i }))]
  }
}

function withLast({ operations, log }: Recording, operation: Operation): Recording {
  const callNs = 1 + operations.reduce((max, { returnNs }) => Math.max(max, returnNs), 0)
  return { operations: [...operations, { ...operation, callNs, returnNs: callNs + 1 }], log }
}

function valuesOf({ request }: Operation): readonly number[] {
  return isAppend(request) ? request.values : []
}

function lastOf(operations: readonly Operation[], isSuitable: (operation: Operation) => boolean): Operation {
  const found = [...operations].reverse().find(isSuitable)
  assert(found !== undefined, 'the history has no operation that this fault can be planted into')
  return found
}
