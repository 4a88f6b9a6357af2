// The entry point of an evaluator process. It exits when its IPC channel to the node closes.

import { createContext, Script } from 'node:vm'
import type { Selection, SelectionResult } from '../../../src/eventstore/index.js'
import { ServerError } from '../../../src/wire/index.js'
import type {
  EvaluatorApi,
  EvaluatorMessage,
  EvaluatorRequest,
  PackedEvents,
  StepOutcome
} from './evaluator-steps.js'
import { compileSelection, Search } from './language/index.js'
import { ownUsage } from './process-usage.js'

const TAKEN_BYTES_MAX = 64 * 1024
const SELECT_MS = 20
const SELECTIONS_MAX = 200
/** Errors quote the query, and are sent in gRPC trailers, whose size clients limit. */
const ERROR_LENGTH_MAX = 800

let search: Search
const selections = new Map<string, ReturnType<typeof compileSelection>>()
const backlog = () => ({ rows: search.waiting.count, textLength: search.waiting.textLength })

const steps: EvaluatorApi = {
  start(options) {
    search = new Search(options)
    return { columns: search.columns, scope: search.scope, retainsContent: search.retainsContent }
  },
  add(events) {
    for (const [stored, token] of unpack(events))
      search.add(stored, token, events.tags?.[token - events.firstToken])
    return backlog()
  },
  select(events) {
    const evaluate = compiled(events.selection)
    const endMs = performance.now() + SELECT_MS
    const results: SelectionResult[] = []
    for (const [stored, token] of unpack(events)) {
      results.push(evaluate(stored, token))
      if (performance.now() > endMs) break
    }
    return results
  },
  take: countMax => ({ messages: search.waiting.take(countMax, TAKEN_BYTES_MAX), ...backlog() })
}

function* unpack({ firstToken, bytes, lengths }: PackedEvents): Iterable<[stored: Buffer, token: number]> {
  let offset = 0
  for (const [i, length] of lengths.entries()) {
    yield [bytes.subarray(offset, offset + length), firstToken + i]
    offset += length
  }
}

function compiled(selection: Selection): ReturnType<typeof compileSelection> {
  const key = JSON.stringify(selection)
  const evaluate = selections.get(key) ?? compileSelection(selection)
  if (selections.size >= SELECTIONS_MAX) selections.clear()
  selections.set(key, evaluate)
  return evaluate
}

// The node kills a process whose step takes too long. The timeout of this script still ends the step if the node has been killed.
const timed = new Script('step()')
const context = createContext()

function runStep({ step, input, timeoutMs }: EvaluatorRequest): StepOutcome {
  context.step = () => steps[step](input as never)
  try {
    return { kind: 'result', result: timed.runInContext(context, { timeout: timeoutMs }) }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return { kind: 'timeout' }
    if (error instanceof RangeError && message.includes('call stack'))
      return {
        kind: 'error',
        code: 'AXONIQ-2511',
        text: 'The query is nested too deeply. Shorten its chains of operators'
      }
    const text = message.slice(0, ERROR_LENGTH_MAX)
    if (error instanceof ServerError) return { kind: 'error', code: error.code, text }
    return { kind: 'error', code: 'AXONIQ-0001', text: `The search failed: ${text}` }
  }
}

const send = (message: EvaluatorMessage) => process.send!(message)
process.on('message', (request: EvaluatorRequest) => send({ ...runStep(request), usage: ownUsage() }))
send({ kind: 'started', usage: ownUsage() })
