// The program of an evaluator. It ends when its channel to the node closes.
import { createContext, Script } from 'node:vm'
import { Search } from '../../src/search/index.js'
import { ServerError } from '../../src/wire/index.js'
import type { StepAnswer, StepRequest, Steps } from './evaluator-steps.js'

const TAKEN_BYTES_MAX = 64 * 1024

let search: Search
const backlog = () => ({ rows: search.waiting.count, textLength: search.waiting.textLength })

const steps: Steps = {
  start(options) {
    search = new Search(options)
    return { columns: search.columns, scope: search.scope }
  },
  add({ firstToken, bytes, lengths, tags }) {
    let offset = 0
    for (const [i, length] of lengths.entries()) {
      search.add(bytes.subarray(offset, offset + length), firstToken + i, tags?.[i])
      offset += length
    }
    return backlog()
  },
  take: countMax => ({ messages: search.waiting.take(countMax, TAKEN_BYTES_MAX), ...backlog() })
}

// Only a script can be interrupted. The limit is kept here, so that it also holds when the node has been killed.
const timed = new Script('step()')
const context = createContext()

function answer({ step, input, timeoutMs }: StepRequest): StepAnswer {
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
      message: `The query took more than ${timeoutMs} ms for a few events. Simplify its paths and patterns, or raise myelin.search.step-timeout`
    }
  }
}

process.on('message', (request: StepRequest) => process.send!(answer(request)))
