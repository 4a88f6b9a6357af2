/** The versions of an event, which a chain of definitions describes. */
import { checkFunction } from '../check.js'
import type { EventReader } from '../types.js'
import type { StandardSchema } from './schema.js'

export interface EventVersion {
  readonly type: string
  readonly version: number
  readonly schema?: StandardSchema | undefined
  /** The paths of the personal fields, by tag key. */
  readonly personal?: Readonly<Record<string, readonly string[]>> | undefined
  /** Converts the data of the version before this one. */
  readonly upcast?: ((data: never) => unknown) | undefined
}

/** Returns the types under which an event may be stored: its own, and those that it had before. */
export function storedTypesOf({ type, versions = [] }: EventReader): string[] {
  return [...new Set([type, ...versions.map(each => each.type)])]
}

/** Returns the versions of a definition without `previous`. Release 0.5 had `upcast: { 1: fn }` instead, which gives them no schemas. */
export function numberedVersions(current: EventVersion, upcasters: unknown): EventVersion[] {
  const { type, version } = current
  if (typeof upcasters === 'function' || (upcasters === undefined && version > 1))
    throw new TypeError(
      `${type} needs both previous, which is the definition of its version before, and upcast, which converts that`
    )
  const numbered: Record<number, EventVersion['upcast']> = Object(upcasters)
  if (Object.keys(numbered).length >= version)
    throw new TypeError(
      `${type} has an upcaster for a version that is not before ${version}. Raise its version`
    )
  return Array.from({ length: version }, (_, from) => ({
    ...(from + 1 === version ? current : { type, version: from + 1 }),
    upcast: from === 0 ? undefined : checkFunction(`upcast[${from}] of ${type}`, numbered[from])
  }))
}

/** Returns the number in a stored version. Events that were written without a definition have none, or Axon Framework's default of 0.0.1. */
export function versionNumberOf(stored: string): number {
  return Math.max(1, Number.parseInt(stored, 10) || 1)
}
