import { randomUUID } from 'node:crypto'
import { checkFunction, checkInteger, checkName, checkObject } from './check.js'
import { reasonOf } from './errors.js'
import type { ClientOptions, Clock } from './types.js'

export type ResolvedOptions = { readonly [Name in keyof ClientOptions]-?: NonNullable<ClientOptions[Name]> }

const MEMBERS = [
  'name',
  'clientId',
  'retryTimeoutMs',
  'concurrency',
  'onError',
  'describeError',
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
  return {
    name,
    clientId: checkName('clientId', options.clientId ?? `${name}-${randomId().slice(-12)}`),
    retryTimeoutMs: checkInteger('retryTimeoutMs', options.retryTimeoutMs ?? 20_000),
    concurrency: checkInteger('concurrency', options.concurrency ?? 256, 1, 100_000),
    onError: checkFunction('onError', options.onError ?? warn),
    describeError: checkFunction('describeError', options.describeError ?? reasonOf),
    clock: checkObject('clock', options.clock ?? systemClock),
    random: checkFunction('random', options.random ?? Math.random),
    randomId
  }
}

function warn(error: unknown): void {
  process.emitWarning(`Retrying after an error: ${reasonOf(error)}`, 'MyelinWarning')
}
