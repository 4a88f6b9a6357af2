import type { ExtensionPoint, Token } from './token.js'

/** A class. As a dependency, it stands for the plugin's own instance of that class, which no other plugin can see. */
export type Class<T = unknown> = abstract new (...parameters: never[]) => T

/** Identifies a service: a token if it is shared between plugins, and a class if it is private to one. */
export type ServiceKey<T = unknown> = Token<T> | Class<T>

/** A registered symbol, so that the kernel also recognizes the modifiers of another copy of this package. */
export const MODIFIER: unique symbol = Symbol.for('myelin.modifier')

/** The result of `optional`, `all` or `lazy`, which resolves to a `T`. */
export interface Modified<T = unknown> {
  readonly [MODIFIER]: 'optional' | 'all' | 'lazy'
  readonly target: unknown
  readonly __resolved?: T
}

/** Declares what to inject. An object of dependencies resolves to an object with the same names. */
export type Dependency = ServiceKey | Modified | { readonly [name: string]: Dependency }

/** The type of the value that is injected for a dependency. */
export type Resolved<D> =
  D extends Token<infer T>
    ? T
    : D extends Class<infer T>
      ? T
      : D extends Modified<infer T>
        ? T
        : { readonly [Name in keyof D]: Resolved<D[Name]> }

/** Injects the service, or undefined if no plugin provides it. */
export function optional<T>(service: Token<T>): Modified<T | undefined> {
  return { [MODIFIER]: 'optional', target: service }
}

/** Injects all contributions to an extension point, in the order in which their plugins start. */
export function all<T>(point: ExtensionPoint<T>): Modified<readonly T[]> {
  return { [MODIFIER]: 'all', target: point }
}

/**
 * Injects a function that resolves the dependency when it is called. A lazy dependency does not affect the startup order, so it breaks a
 * cycle, but its provider may not have started yet. A missing service is still reported at startup.
 */
export function lazy<D extends Dependency>(dependency: D): Modified<() => Resolved<D>> {
  return { [MODIFIER]: 'lazy', target: dependency }
}

export function isModified(value: unknown): value is Modified {
  return typeof value === 'object' && value !== null && MODIFIER in value
}
