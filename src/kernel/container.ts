import 'reflect-metadata'
import { type DependencyContainer, container as root } from 'tsyringe'
import { KernelError } from './kernel-error.js'
import type { ServiceRegistry, Services } from './plugin.js'
import { serviceName, type Token } from './token.js'

type Factory<T> = (services: Services) => T

/** The service container of one kernel. Each token can be bound only once. Its single instance is created on first use. */
export class Container implements Services, ServiceRegistry {
  readonly #container: DependencyContainer = root.createChildContainer()
  readonly #bound = new Set<Token<unknown>>()
  /** Services under construction, outermost first. Used to report dependency cycles. */
  readonly #creating: Token<unknown>[] = []

  bind<T>(token: Token<T>, factory: Factory<T>): void {
    if (this.#container.isRegistered(token)) throw boundTwice(token)
    this.#bound.add(token)
    this.#register(token, factory)
  }

  add<T>(token: Token<T>, factory: Factory<T>): void {
    if (this.isBound(token)) throw boundTwice(token)
    this.#register(token, factory)
  }

  isBound(token: Token<unknown>): boolean {
    return this.#bound.has(token)
  }

  get<T>(token: Token<T>): T {
    if (!this.isBound(token)) throw new KernelError('KERNEL_SERVICE_UNKNOWN', { service: serviceName(token) })
    return this.#container.resolve<T>(token)
  }

  find<T>(token: Token<T>): T | undefined {
    return this.isBound(token) ? this.get(token) : undefined
  }

  all<T>(token: Token<T>): readonly T[] {
    return this.#container.isRegistered(token) ? this.#container.resolveAll<T>(token) : []
  }

  /** Registers the factory and caches its result, because tsyringe would otherwise call it on every `resolve`. */
  #register<T>(token: Token<T>, factory: Factory<T>): void {
    let cached: { readonly instance: T } | undefined
    let isCreating = false
    const useFactory = (): T => {
      if (cached !== undefined) return cached.instance
      if (isCreating) throw this.#circular(token)
      isCreating = true
      this.#creating.push(token)
      try {
        cached = { instance: factory(this) }
        return cached.instance
      } finally {
        this.#creating.pop()
        isCreating = false
      }
    }
    this.#container.register<T>(token, { useFactory })
  }

  #circular(token: Token<unknown>): KernelError {
    const start = this.#creating.indexOf(token)
    const cycle = [...this.#creating.slice(start), token].map(serviceName).join(' -> ')
    return new KernelError('KERNEL_SERVICE_CIRCULAR', { cycle })
  }
}

function boundTwice(token: Token<unknown>): KernelError {
  return new KernelError('KERNEL_SERVICE_BOUND_TWICE', { service: serviceName(token) })
}
