import { createHash } from 'node:crypto'
import { ALL_RIGHTS } from '../../wire/index.js'
import { STORED_EVENT, stagedEnvelope } from './append/stored-event.js'
import type { ApiServices, StateServices } from './feature.js'
import { type ContextPlugins, pluginsChangedError, requiredPlugins } from './interceptor-fence.js'

/** An event that has been accepted, but enters the event files later: a scheduled event, or a change in a transformation (ADR 42). */
export interface StagedEvent {
  /** In stored form. */
  readonly event: Buffer
  /** Identifies the plugins that have intercepted the event; see `interceptorStamp`. Undefined before `STAMP_FEATURE_VERSION`. */
  readonly stamp?: string | undefined
}

/** From this feature version on, staged events have a stamp, and are stored only if they have passed the current plugins. */
export const STAMP_FEATURE_VERSION = 7
/** No stored event starts with this byte. */
const STAMPED = 2
const HEAD_BYTES = 3

/** Lists the intercepting plugins in order, each as `NAME:DIGEST` of its configuration. It is stored, so every release must agree on it. */
export function interceptorStamp(plugins: ContextPlugins): string {
  const digest = (config: object) =>
    createHash('sha256')
      .update(JSON.stringify(Object.entries(config).sort()))
      .digest('hex')
      .slice(0, 16)
  return requiredPlugins(plugins)
    .map(({ name, config }) => `${name}:${digest(config)}`)
    .join('\n')
}

/** Returns the stamp for the events of the entry that is being applied. */
export function currentStamp(context: Pick<StateServices, 'featureVersion' | 'fence'>): string | undefined {
  return context.featureVersion >= STAMP_FEATURE_VERSION ? context.fence.stamp : undefined
}

/**
 * Returns the plugins that a staged event has yet to pass: the first one that is new or reconfigured, and all that follow it, because each
 * must see what the earlier ones have made of the event.
 */
export function pendingPlugins(
  { stamp }: StagedEvent,
  context: Pick<StateServices, 'featureVersion' | 'fence'>
): string[] {
  // A stamp proves the upgrade, even in a restored context whose new group has not adopted a feature version yet.
  const current = stamp === undefined ? currentStamp(context) : context.fence.stamp
  if (!current || current === stamp) return []
  const [required, passed] = [current.split('\n'), stamp?.split('\n') ?? []]
  const first = required.findIndex(plugin => !passed.includes(plugin))
  return first < 0 ? [] : required.slice(first).map(nameOf)
}

/** Passes a staged event through its pending plugins, and returns it in stored form. Rejects like the interception of any write. */
export async function interceptStaged(
  store: Pick<ApiServices, 'name' | 'options' | 'featureVersion' | 'fence'>,
  kind: 'scheduled' | 'replacement',
  staged: StagedEvent
): Promise<Buffer> {
  const redo = pendingPlugins(staged, store)
  if (redo.length === 0) return staged.event
  const passed = staged.stamp?.split('\n').map(nameOf) ?? redo
  const undo = redo.filter(name => passed.includes(name))
  const interception = store.options.getInterception?.()
  if (interception === undefined) throw pluginsChangedError(store.name)
  const origin = { context: store.name, rights: ALL_RIGHTS, isRepeated: true }
  const envelopes = { read: STORED_EVENT, written: stagedEnvelope(kind, staged.event) }
  return interception.repeat(origin, staged.event, { key: store.fence.key, redo, undo, envelopes })
}

/** Layout: the byte `STAMPED`, `u16 length`, the stamp, and the event. Without a stamp, just the event. Always returns a copy. */
export function encodeStaged({ event, stamp }: StagedEvent): Buffer {
  if (stamp === undefined) return Buffer.from(event)
  const head = Buffer.of(STAMPED, 0, 0)
  head.writeUInt16BE(Buffer.byteLength(stamp), 1)
  return Buffer.concat([head, Buffer.from(stamp), event])
}

export function decodeStaged(value: Buffer): StagedEvent {
  if (value[0] !== STAMPED) return { event: value }
  const end = HEAD_BYTES + value.readUInt16BE(1)
  return { event: value.subarray(end), stamp: value.toString('utf8', HEAD_BYTES, end) }
}

function nameOf(stamped: string): string {
  return stamped.slice(0, stamped.lastIndexOf(':'))
}
