import 'reflect-metadata'
import {
  type DependencyContainer,
  container as globalContainer,
  type InjectionToken,
  instanceCachingFactory
} from 'tsyringe'
import type { ServiceInstance } from '../context-plugin.js'
import { KernelError, reasonOf } from '../kernel-error.js'
import { Logger } from '../logger.js'
import type { Plugin } from '../plugin.js'
import type { Binding } from './binding.js'
import { injectedParameters } from './decorators.js'
import { type Class, type Dependency, isModified, MODIFIER, type Resolved } from './dependency.js'
import { type ExtensionPoint, isToken, serviceName, type Token } from './token.js'
import { wiringOf } from './wiring.js'

/** Resolves dependencies, either as one plugin sees them or as all plugins do. */
export type Resolver = <D extends Dependency>(dependency: D) => Resolved<D>

/** The container of one plugin. */
export interface PluginScope {
  readonly resolve: Resolver
  /** Returns the resolver of a new child container, which holds these services too. */
  child(services: readonly ServiceInstance[]): Resolver
}

/**
 * The services of one kernel, in a tree of tsyringe containers. The root holds what plugins share: tokens and contributions. Each plugin
 * has a child container with its logger and its classes. Every service is created once, on first use, in the container of its own plugin.
 */
export class Container {
  readonly #root = globalContainer.createChildContainer()
  /** The services under construction, outermost first. */
  readonly #creating: { readonly name: string }[] = []
  /** The innermost failure of the current resolution. tsyringe replaces an error in a constructor parameter with one that has no cause. */
  #failure: KernelError | undefined

  readonly resolve: Resolver = dependency => resolveIn(this.#root, dependency)

  /** Binds an existing instance to a token, or adds it to an extension point. */
  addInstance<T>(key: Token<T> | ExtensionPoint<T>, instance: T): void {
    this.#root.register(key, { useFactory: () => instance })
  }

  /** Registers a plugin's bindings, except for the tokens for which `isProvider` returns false. */
  addPlugin(plugin: Plugin, log: Logger, isProvider: (token: Token<unknown>) => boolean): PluginScope {
    const scope = this.#root.createChildContainer()
    scope.registerInstance(Logger, log)
    for (const target of wiringOf(plugin).injectables) this.#addInjectable(plugin, scope, target)
    for (const binding of plugin.services ?? []) {
      const { key } = binding
      if (isToken(key) && !isProvider(key)) continue
      const useFactory = this.#once(plugin, serviceName(key), () => createFrom(binding, scope))
      const owner = typeof key === 'function' ? scope : this.#root
      owner.register(key as InjectionToken, { useFactory })
    }
    return {
      resolve: dependency => resolveIn(scope, dependency),
      child(services) {
        const child = scope.createChildContainer()
        for (const { token, instance } of services) child.registerInstance(token, instance)
        return dependency => resolveIn(child, dependency)
      }
    }
  }

  #addInjectable(plugin: Plugin, scope: DependencyContainer, target: Class): void {
    for (const parameter of injectedParameters(target)!)
      scope.register(parameter!.key, { useFactory: () => resolveIn(scope, parameter!.dependency) })
    const construction = Symbol(target.name)
    scope.register(construction, { useClass: target as new () => unknown })
    const useFactory = this.#once(plugin, target.name, () => scope.resolve(construction))
    scope.register(target as InjectionToken, { useFactory })
  }

  /** Returns a factory that calls `create` until it first succeeds, and attributes a failure or a cycle to the plugin. */
  #once(plugin: Plugin, name: string, create: () => unknown) {
    const step = { name }
    return instanceCachingFactory(() => {
      const start = this.#creating.indexOf(step)
      if (start >= 0) {
        const cycle = [...this.#creating.slice(start), step].map(other => other.name).join(' -> ')
        this.#failure = new KernelError('KERNEL_SERVICE_CIRCULAR', { plugin: plugin.name, cycle })
        throw this.#failure
      }
      this.#creating.push(step)
      this.#failure = undefined
      try {
        const instance = create()
        this.#failure = undefined
        return instance
      } catch (cause) {
        const values = { plugin: plugin.name, service: name, reason: reasonOf(cause) }
        this.#failure ??= new KernelError('KERNEL_SERVICE_FAILED', values, { cause })
        throw this.#failure
      } finally {
        this.#creating.pop()
      }
    })
  }
}

function createFrom({ dependency, create }: Binding, scope: DependencyContainer): unknown {
  const resolved = resolveIn(scope, dependency)
  if (create === undefined) return resolved
  const instance = create(resolved as never)
  // Skipping the result of a mistake such as `() => { name: 'mask' }` would let the server run without an interceptor.
  if (instance === undefined || instance === null)
    throw new TypeError(
      `the factory returned ${instance}. To return an object literal, write () => ({ ... })`
    )
  if (instance instanceof Promise) {
    instance.catch(() => {})
    throw new TypeError('the factory returned a promise. Remove "async", and do asynchronous work in start()')
  }
  return instance
}

function resolveIn<D extends Dependency>(scope: DependencyContainer, dependency: D): Resolved<D>
function resolveIn(scope: DependencyContainer, dependency: Dependency): unknown {
  if (typeof dependency !== 'object') {
    const key = dependency as InjectionToken
    if (scope.isRegistered(key, true)) return scope.resolve(key)
    throw new KernelError('KERNEL_SERVICE_UNKNOWN', { service: serviceName(dependency) })
  }
  if (!isModified(dependency))
    return Object.fromEntries(
      Object.entries(dependency).map(([name, member]) => [name, resolveIn(scope, member)])
    )
  if (dependency[MODIFIER] === 'lazy') return () => resolveIn(scope, dependency.target as Dependency)
  const key = dependency.target as symbol
  const isRegistered = scope.isRegistered(key, true)
  if (dependency[MODIFIER] === 'optional') return isRegistered ? scope.resolve(key) : undefined
  return isRegistered ? scope.resolveAll(key).filter(contribution => contribution !== false) : []
}
