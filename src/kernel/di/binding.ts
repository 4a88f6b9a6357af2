import type { Dependency, Resolved, ServiceKey } from './dependency.js'
import type { ExtensionPoint } from './token.js'

/** An entry of a plugin's `services`. Create it with `provide` or `contribute`. */
export interface Binding {
  readonly kind: 'provide' | 'contribute'
  readonly key: ServiceKey | ExtensionPoint<unknown>
  readonly dependency: Dependency
  /** If undefined, the resolved dependency is itself the service or contribution. */
  readonly create: ((resolved: never) => unknown) | undefined
}

/**
 * Provides a service: to all plugins if `key` is a token, and only to this plugin if it is a class. `create` is called at most once, when
 * the service is first needed. It must be synchronous, so open files and ports in `start`.
 */
export function provide<T, D extends Dependency>(
  key: ServiceKey<T>,
  dependency: D,
  create: NoInfer<(resolved: Resolved<D>) => T>
): Binding
/** Provides the service `existing` under a second key. */
export function provide<T>(key: ServiceKey<T>, existing: ServiceKey<NoInfer<T>>): Binding
export function provide(key: ServiceKey, dependency: Dependency, create?: Binding['create']): Binding {
  return { kind: 'provide', key, dependency, create }
}

/** Contributes to an extension point. `create` is called as for `provide`, and may return `false` to contribute nothing. */
export function contribute<T, D extends Dependency>(
  point: ExtensionPoint<T>,
  dependency: D,
  create: NoInfer<(resolved: Resolved<D>) => T | false>
): Binding
/** Contributes the service `existing`. */
export function contribute<T>(point: ExtensionPoint<T>, existing: ServiceKey<NoInfer<T>>): Binding
export function contribute(
  key: ExtensionPoint<unknown>,
  dependency: Dependency,
  create?: Binding['create']
): Binding {
  return { kind: 'contribute', key, dependency, create }
}
