import { inspect } from 'node:util'
import { ContextPlugin } from '../context-plugin.js'
import { KernelError } from '../kernel-error.js'
import type { Plugin } from '../plugin.js'
import type { Binding } from './binding.js'
import { injectedParameters } from './decorators.js'
import { type Class, isModified, MODIFIER } from './dependency.js'
import {
  type ExtensionPoint,
  isExtensionPoint,
  isPerContextToken,
  isToken,
  serviceName,
  type Token
} from './token.js'

/** A plugin's dependency on a token or extension point. */
export interface Use {
  readonly key: Token<unknown> | ExtensionPoint<unknown>
  readonly mode: 'required' | 'optional' | 'all'
  readonly isLazy: boolean
}

/** How a plugin relates to the others. It is derived from the plugin's bindings, without creating any service. */
export interface Wiring {
  readonly provides: readonly Token<unknown>[]
  readonly contributes: readonly ExtensionPoint<unknown>[]
  readonly uses: readonly Use[]
  /** The `@injectable()` classes that the plugin depends on, directly or through each other. */
  readonly injectables: readonly Class[]
}

const wirings = new WeakMap<Plugin, Wiring>()

/** Validates a plugin's bindings and dependencies. Throws KERNEL_DEPENDENCY_INVALID or KERNEL_SERVICE_BOUND_TWICE. */
export function wiringOf(plugin: Plugin): Wiring {
  const wiring = wirings.get(plugin) ?? new PluginWiring(plugin)
  wirings.set(plugin, wiring)
  return wiring
}

/** Checks every value at run time, because third-party plugins may not be type-checked. */
class PluginWiring implements Wiring {
  readonly provides: Token<unknown>[] = []
  readonly contributes: ExtensionPoint<unknown>[] = []
  readonly uses: Use[] = []
  readonly injectables: Class[] = []
  readonly #provided = new Set<unknown>()

  constructor(private readonly plugin: Plugin) {
    const { services = [], inject = {}, perContext } = plugin
    const labels = services.map((binding, i) => this.#bind(binding, `services[${i}]`))
    for (const [i, { dependency }] of services.entries()) this.#use(dependency, labels[i]!, false)
    this.#use(inject, 'inject', false)
    if (perContext === undefined) return
    this.contributes.push(ContextPlugin)
    this.#use(perContext.inject ?? {}, PER_CONTEXT, false)
  }

  /** Records a binding, and returns how errors refer to it. */
  #bind({ kind, key, dependency, create }: Binding, position: string): string {
    const isKey = isToken(key) || isExtensionPoint(key) || typeof key === 'function'
    if (!isKey) this.#reject(position, `${describe(key)} is not a token`, IMPORT_REMEDY)
    const name = serviceName(key)
    const label = `${kind}(${name})`
    if (kind === 'contribute') {
      if (!isExtensionPoint(key))
        this.#reject(label, `${name} is not an extension point`, `Use provide(${name}, ...) for a service`)
      this.contributes.push(key)
    } else {
      if (isExtensionPoint(key))
        this.#reject(label, `${name} is an extension point`, `Use contribute(${name}, ...)`)
      if (this.#provided.has(key))
        throw new KernelError('KERNEL_SERVICE_BOUND_TWICE', { plugin: this.plugin.name, service: name })
      this.#provided.add(key)
      if (isToken(key)) this.provides.push(key)
    }
    const isAlias = create === undefined && (isToken(dependency) || isClass(dependency))
    if (!isAlias && typeof create !== 'function')
      this.#reject(
        label,
        'the third argument is not a factory function',
        `Write ${kind}(${name}, { log: Logger }, ({ log }) => ...), or pass {} if there are no dependencies`
      )
    return label
  }

  #use(dependency: unknown, where: string, isLazy: boolean): void {
    if (isToken(dependency)) this.#add({ key: dependency, mode: 'required', isLazy }, where)
    else if (isClass(dependency)) this.#useClass(dependency, where)
    else if (isModified(dependency)) this.#useModified(dependency[MODIFIER], dependency.target, where, isLazy)
    else if (isPlainObject(dependency))
      for (const [name, member] of Object.entries(dependency)) this.#use(member, `${where}.${name}`, isLazy)
    else if (isExtensionPoint(dependency)) this.#rejectExtensionPoint(dependency, where)
    else this.#reject(where, `${describe(dependency)} is not a token`, IMPORT_REMEDY)
  }

  #useModified(modifier: 'optional' | 'all' | 'lazy', key: unknown, where: string, isLazy: boolean): void {
    if (modifier === 'lazy') this.#use(key, where, true)
    else if (modifier === 'all' && isToken(key))
      this.#reject(
        where,
        `${serviceName(key)} is not an extension point`,
        'Remove all() to inject the service'
      )
    else if (modifier === 'optional' && isExtensionPoint(key)) this.#rejectExtensionPoint(key, where)
    else if (isToken(key) || isExtensionPoint(key)) this.#add({ key, mode: modifier, isLazy }, where)
    else this.#reject(where, `${modifier}() was given ${describe(key)}, which is not a token`, IMPORT_REMEDY)
  }

  #add(use: Use, where: string): void {
    if (!isPerContextToken(use.key)) this.uses.push(use)
    else if (!where.startsWith(PER_CONTEXT))
      this.#reject(
        where,
        `${serviceName(use.key)} belongs to an activation in one context`,
        `Move it to ${PER_CONTEXT}`
      )
  }

  #useClass(target: Class, where: string): void {
    if (this.#provided.has(target) || this.injectables.includes(target)) return
    const { name } = target
    const parameters = injectedParameters(target)
    if (parameters === undefined)
      this.#reject(
        where,
        `the plugin does not provide the class ${name}`,
        `Add provide(${name}, {}, () => new ${name}()) to its services. To use another plugin's service, inject its token`
      )
    this.injectables.push(target)
    for (let i = 0; i < Math.max(target.length, parameters.length); i++)
      this.#use(parameters[i]?.dependency, `parameter ${i + 1} of ${name}`, false)
  }

  #rejectExtensionPoint(point: ExtensionPoint<unknown>, where: string): never {
    const name = serviceName(point)
    this.#reject(where, `${name} is an extension point`, `Inject all(${name}) to receive its contributions`)
  }

  #reject(where: string, problem: string, remedy: string): never {
    throw new KernelError('KERNEL_DEPENDENCY_INVALID', { plugin: this.plugin.name, where, problem, remedy })
  }
}

const PER_CONTEXT = 'perContext.inject'
const IMPORT_REMEDY = 'Import the token from myelin/plugin, or create it with token() or extensionPoint()'

/** Arrow functions have no prototype, which tells a factory that was passed in the place of the dependencies from a class. */
function isClass(value: unknown): value is Class {
  return typeof value === 'function' && value.prototype !== undefined
}

function isPlainObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
}

function describe(value: unknown): string {
  return inspect(value, { depth: 0, breakLength: Number.POSITIVE_INFINITY, maxStringLength: 80 })
}
