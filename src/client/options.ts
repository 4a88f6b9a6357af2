import { randomUUID } from 'node:crypto'
import { inspect } from 'node:util'
import { checkArray, checkFunction, checkInteger, checkName, checkObject } from './check.js'
import { HandlerError, reasonOf } from './errors.js'
import type { ClientOptions, Clock } from './types.js'

export type ResolvedOptions = {
  readonly [Name in keyof ClientOptions]-?: NonNullable<ClientOptions[Name]>
} & {
  readonly entityCache: { readonly maxAgeMs: number }
}

const MEMBERS = [
  'name',
  'clientId',
  'retryTimeoutMs',
  'concurrency',
  'entityCache',
  'onError',
  'describeError',
  'middleware',
  'causation',
  'tracing',
  'clock',
  'random',
  'randomId'
]

/** Its timers keep the process alive, because an application may be waiting for nothing but a retry. */
const systemClock: Clock = {
  now: () => Date.now(),
  monotonicMs: () => performance.now(),
  after(delayMs, task) {
    const timer = setTimeout(task, delayMs)
    return { cancel: () => clearTimeout(timer) }
  }
}

/** Checks the options and applies their defaults. `otherMembers` are the options that the caller handles itself. */
export function resolveOptions(
  options: ClientOptions,
  otherMembers: readonly string[] = []
): ResolvedOptions {
  checkObject('options', options, [...otherMembers, ...MEMBERS])
  const name = checkName('name', options.name ?? 'node')
  const randomId = checkFunction('randomId', options.randomId ?? randomUUID)
  const cache = checkObject('entityCache', options.entityCache ?? { maxBytes: 0 }, ['maxBytes', 'maxAgeMs'])
  return {
    name,
    clientId: checkName('clientId', options.clientId ?? `${name}-${randomId().slice(-12)}`),
    retryTimeoutMs: checkInteger('retryTimeoutMs', options.retryTimeoutMs ?? 20_000),
    concurrency: checkInteger('concurrency', options.concurrency ?? 256, 1, 100_000),
    entityCache: {
      maxBytes: checkInteger('entityCache.maxBytes', cache.maxBytes),
      maxAgeMs: checkInteger('entityCache.maxAgeMs', cache.maxAgeMs ?? 60_000, 1)
    },
    onError: checkFunction('onError', options.onError ?? warn),
    describeError: checkFunction('describeError', options.describeError ?? reasonOf),
    middleware: checkArray('middleware', options.middleware ?? []).map((link, i) => {
      checkFunction(`middleware[${i}].send or .handle`, link?.send ?? link?.handle)
      return link
    }),
    causation: options.causation ?? true,
    tracing: options.tracing ?? true,
    clock: checkObject('clock', options.clock ?? systemClock),
    random: checkFunction('random', options.random ?? Math.random),
    randomId
  }
}

function warn(error: unknown): void {
  if (error instanceof HandlerError && 'cause' in error)
    process.emitWarning(error.message, { type: 'MyelinWarning', detail: inspect(error.cause) })
  else process.emitWarning(`Retrying after an error: ${reasonOf(error)}`, 'MyelinWarning')
}
