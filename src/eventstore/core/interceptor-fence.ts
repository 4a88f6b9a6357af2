import { ServerError } from '../../wire/index.js'
import { ANY_EPOCH, type EntryHeader } from './entry.js'

/**
 * The plugins that must intercept a context's writes, as of some point in its log (ADR 42). A write is intercepted before it is proposed,
 * so the plugins can change in between. Its entry therefore carries the epoch, and `apply` refuses an entry from another epoch.
 */
export interface InterceptorFence {
  /** Identifies the intercepting plugins and their configuration. Empty if there are none. */
  readonly key: string
  /** 0 until the context first has such a plugin. It then changes with the key, and wraps around to 1. */
  readonly epoch: number
}

export const NO_INTERCEPTORS: InterceptorFence = { key: '', epoch: 0 }

/** The result of applying an entry from another epoch. */
export const FENCED_OFF = Symbol('fenced off')

/** Returns the fence after the plugins have become those with this key. */
export function advanceFence(fence: InterceptorFence, key: string): InterceptorFence {
  return key === fence.key ? fence : { key, epoch: (fence.epoch % (ANY_EPOCH - 1)) + 1 }
}

export function isFencedOff({ epoch = 0 }: EntryHeader, fence: InterceptorFence): boolean {
  return epoch !== fence.epoch && epoch !== ANY_EPOCH
}

/** The node that received the write retries it on this code, and so intercepts it again. */
export function pluginsChangedError(context: string): ServerError {
  return new ServerError(
    'AXONIQ-1400',
    `The plugins of context ${context} are being changed. Nothing was stored. Try again; if this persists, see "myelin plugins"`
  )
}
