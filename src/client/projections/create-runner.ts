import type { Session } from '../calls/session.js'
import { invalid } from '../check.js'
import type { Reader } from '../events/reader.js'
import { checkComplete } from '../model/handlers.js'
import { isProcess } from '../processes/definition.js'
import { ProcessRunner } from '../processes/process-runner.js'
import type { Host } from '../processes/steps.js'
import type { Processor, RunnableProcess } from './definition.js'
import { MemoryRunner } from './memory-runner.js'
import { ProjectionRunner } from './projection-runner.js'
import type { Runner } from './runner.js'
import { SubscriptionRunner } from './subscription-runner.js'

/** Checks a definition, and returns a runner of its kind, which has not been started. */
export function createRunner(
  session: Session,
  reader: Reader,
  definition: Processor | RunnableProcess,
  host: Host
): Runner {
  if (!definition?.handlers?.size)
    throw invalid(
      'definition',
      'a projection, subscription or process with handlers, as on() returns it',
      definition
    )
  checkComplete(definition.name, definition.handlers)
  if (isProcess(definition)) return new ProcessRunner(session, reader, definition, host)
  const { initial, store } = definition.options
  if (initial !== undefined) return new MemoryRunner(session, reader, definition)
  return new (store === undefined ? SubscriptionRunner : ProjectionRunner)(session, reader, definition)
}
