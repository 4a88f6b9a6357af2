// The entry point of an evaluator process. It exits when its IPC channel to the node closes.
import { createContext, Script } from 'node:vm'
import { compileSelection, Search, type Selection, type SelectionResult } from '../../src/search/index.js'
import { ServerError } from '../../src/wire/index.js'
import type { EvaluatorApi, EvaluatorRequest, EvaluatorResponse, PackedEvents } from './evaluator-steps.js'

const TAKEN_BYTES_MAX = 64 * 1024
const SELECT_MS = 50
const SELECTIONS_MAX = 200

let search: Search
const selections = new Map<string, ReturnType<typeof compileSelection>>()
const backlog = () => ({ rows: search.waiting.count, textLength: search.waiting.textLength })

const steps: EvaluatorApi = {
  start(options) {
    search = new Search(options)
    return { columns: search.columns, scope: search.scope }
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

// Steps run in a vm script, because no other code can be interrupted. The timeout is enforced here rather than by the node, so that it
// still applies if the node is killed.
const timed = new Script('step()')
const context = createContext()

function handleRequest({ step, input, timeoutMs }: EvaluatorRequest): EvaluatorResponse {
  context.step = () => steps[step](input as never)
  try {
    return { result: timed.runInContext(context, { timeout: timeoutMs }) }
  } catch (error) {
    if (error instanceof ServerError) return { code: error.code, message: error.message }
    const { code, message } = error as NodeJS.ErrnoException
    if (code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT')
      return { code: 'AXONIQ-0001', message: `The search failed: ${message}` }
    return {
      code: 'AXONIQ-2511',
      isInterrupted: true,
      message: `The query took more than ${timeoutMs} ms to process one batch of events. Simplify the query's paths and patterns, or increase myelin.search.step-timeout`
    }
  }
}

process.on('message', (request: EvaluatorRequest) => process.send!(handleRequest(request)))
