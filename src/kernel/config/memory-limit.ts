/** Fits the defaults of the properties that take memory to the machine, or to the memory limit of a container or a systemd unit. */
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { hasPlugin } from '../loader/default-plugins.js'
import type { PluginSettings } from '../settings.js'
import type { Property } from './property.js'
import type { PropertyName } from './property-table.js'

const MIB = 1024 * 1024
/** The memory of a node apart from what these properties set: code, the young generation, and the state store. */
const BASE_BYTES = 200 * MIB
/** The defaults shrink together, in steps of this fraction. */
const STEP = 1 / 32
/** With less, an event of the maximum size could not be appended. */
const FRACTION_MIN = 1 / 8
const READ_CACHE = 'myelin.event.read-cache-size'
/** The most that the read cache gets by default. The page cache needs memory too, and index entries are on the JavaScript heap. */
const READ_CACHE_SHARES = { memory: 1 / 8, heap: 1 / 4 }
/** V8 lets garbage grow in proportion to live memory, so a large cache may cost this many times its size. */
const READ_CACHE_GROWTH_COST = 2

/** The bytes that the node may need for each unit of a property. Memory that clients hold also leaves garbage and cached log entries. */
const NODE_COSTS: Partial<Record<PropertyName, number>> = {
  'myelin.admission.memory-max': 2.5,
  [READ_CACHE]: 1,
  'myelin.dcb.state-cache-size': 1,
  'myelin.event.aggregate-filter-size': 1,
  'myelin.event.tail-cache-size': 16,
  'myelin.event.unwritten-bytes-max': 1
}

export interface MemoryFit {
  /** The defaults that were lowered, by property. */
  readonly lowered: ReadonlyMap<string, number>
  /** Whether the node may need more than the limit even so. */
  readonly isTooSmall: boolean
  /** What to tell the operator. */
  readonly report: string
}

export interface AvailableMemory {
  /** The limit of a container or a systemd unit, if there is one. */
  readonly limitBytes: number | undefined
  readonly machineBytes: number
  readonly heapBytes: number
}

export function availableMemory(limitBytes = memoryLimitBytes()): AvailableMemory {
  return { limitBytes, machineBytes: totalmem(), heapBytes: getHeapStatistics().heap_size_limit }
}

/** Returns the memory limit of this process's control group, or undefined if there is none. */
function memoryLimitBytes(): number | undefined {
  // Without a limit, Node.js returns undefined, 0 or about 2^63, depending on its version and that of the control groups.
  const bytes = process.constrainedMemory()
  return bytes > 0 && bytes < Number.MAX_SAFE_INTEGER ? bytes : undefined
}

/** Returns the default size of the read cache, if there is more memory than the node may need otherwise and the size is not set. */
export function raisedDefaults(
  { limitBytes, machineBytes, heapBytes }: AvailableMemory,
  properties: readonly Property[],
  settings: PluginSettings
): ReadonlyMap<string, number> {
  const memoryBytes = Math.min(limitBytes ?? machineBytes, machineBytes)
  const neededBytes = costsOf(properties, settings).reduce(
    (bytes, [name, cost]) => bytes + cost * (settings.optionalNumber(name) ?? 0),
    BASE_BYTES
  )
  const baseBytes = settings.number(READ_CACHE)
  const bytes = Math.min(
    baseBytes + (memoryBytes - neededBytes) / READ_CACHE_GROWTH_COST,
    READ_CACHE_SHARES.memory * memoryBytes,
    READ_CACHE_SHARES.heap * heapBytes
  )
  const isRaised = bytes > baseBytes && !settings.isSet(READ_CACHE)
  return new Map(isRaised ? [[READ_CACHE, MIB * Math.floor(bytes / MIB)]] : [])
}

/** Lowers the defaults by the least fraction with which the node fits into `limitBytes`. Values that are set stay as they are. */
export function fitToMemory(
  limitBytes: number,
  properties: readonly Property[],
  settings: PluginSettings
): MemoryFit {
  const costs = costsOf(properties, settings)
  const configured = (name: string) => settings.optionalNumber(name) ?? 0
  const isSet = (name: string) => settings.isSet(name)
  const valueAt = (name: string, fraction: number) =>
    Math.ceil(configured(name) * (isSet(name) ? 1 : fraction))
  const neededAt = (fraction: number) =>
    costs.reduce((bytes, [name, cost]) => bytes + cost * valueAt(name, fraction), BASE_BYTES)
  let fraction = 1
  while (fraction > FRACTION_MIN && neededAt(fraction) > limitBytes) fraction -= STEP
  const names = costs.map(([name]) => name)
  const lowered = new Map(
    names
      .map(name => [name, valueAt(name, fraction)] as const)
      .filter(([name, value]) => value !== configured(name))
  )
  const isTooSmall = neededAt(fraction) > limitBytes
  const clientBytes = valueAt('myelin.admission.memory-max', fraction)
  const set = names.filter(isSet)
  const report = [
    `The memory limit is ${megabytes(limitBytes)}, and the node may need ${megabytes(neededAt(fraction))} under load, of which clients may hold ${megabytes(clientBytes)}.`,
    lowered.size > 0 &&
      `The defaults of its buffers, caches and searches are lowered to ${Math.round(100 * fraction)}%.`,
    isTooSmall &&
      `The limit is too small, so the node can be killed. Raise it${set.length > 0 ? `, or lower ${set.join(' or ')}` : ''}.`
  ]
  return { lowered, isTooSmall, report: report.filter(Boolean).join(' ') }
}

function costsOf(properties: readonly Property[], settings: PluginSettings): (readonly [string, number])[] {
  const declared = properties.flatMap(({ name, plugin, memoryBytesPerUnit: cost }) =>
    cost !== undefined && (plugin === undefined || hasPlugin(settings, plugin)) ? [[name, cost] as const] : []
  )
  return [...Object.entries(NODE_COSTS), ...declared]
}

function megabytes(bytes: number): string {
  return `${Math.round(bytes / MIB)} MB`
}
