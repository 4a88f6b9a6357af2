// Constructor injection for built-in plugins. The kernel's index does not export this file, because it loads tsyringe.
import 'reflect-metadata'
import { inject as injectByKey } from 'tsyringe'
import type { Class, Dependency, Resolved } from './dependency.js'

export { injectable } from 'tsyringe'

/** A constructor parameter. tsyringe resolves `key`, which the container registers as a factory for `dependency`. */
export interface InjectedParameter {
  readonly key: symbol
  readonly dependency: Dependency
}

const PARAMETERS = Symbol('parameters')

/** Compiles only if a `T` can be passed as the decorated parameter, because a decorator must return void. */
type CheckedDecorator<T> = <Target extends Class, Index extends number>(
  target: Target,
  property: undefined,
  index: Index
) => [T] extends [ConstructorParameters<Target>[Index]] ? undefined : 'The dependency has a different type'

/**
 * Injects a constructor parameter of an `@injectable()` class. This is tsyringe's decorator, except that it also records the dependency,
 * so that the kernel can check and order the plugins before it creates anything.
 */
export function inject<D extends Dependency>(dependency: D): CheckedDecorator<Resolved<D>> {
  return (target, property, index) => {
    const key = Symbol(`${target.name}[${index}]`)
    const parameters = injectedParameters(target) ?? []
    parameters[index] = { key, dependency }
    Reflect.defineMetadata(PARAMETERS, parameters, target)
    return injectByKey(key)(target, property, index)
  }
}

/** Returns the decorated parameters of a class by position, or undefined if it has none. */
export function injectedParameters(target: Class): (InjectedParameter | undefined)[] | undefined {
  return Reflect.getOwnMetadata(PARAMETERS, target)
}
