import type { Container } from '../container.js'
import { KernelError, reasonOf } from '../kernel-error.js'
import type { Logger } from '../logger.js'
import type { Plugin, ServiceRegistry, Services } from '../plugin.js'
import type { Settings } from '../settings.js'
import { serviceName, type Token } from '../token.js'

export interface RegistrationOptions {
  readonly container: Container
  readonly settings: Settings
  /** The selected provider of each service. Bindings of that service by other plugins are ignored. */
  readonly providers: ReadonlyMap<Token<unknown>, Plugin>
  loggerFor(plugin: Plugin): Logger
}

/** Calls each plugin's `register`, then verifies that it bound every service listed in its `provides`. */
export function registerPlugins(plugins: readonly Plugin[], registration: RegistrationOptions): void {
  for (const plugin of plugins) registerPlugin(plugin, registration)
  for (const plugin of plugins) checkProvidedServices(plugin, registration)
}

function registerPlugin(plugin: Plugin, registration: RegistrationOptions): void {
  if (plugin.register === undefined) return
  const services = new PluginRegistry(plugin, registration)
  const { settings } = registration
  try {
    plugin.register({ services, settings, log: registration.loggerFor(plugin) })
  } catch (error) {
    if (error instanceof KernelError) throw error
    throw new KernelError(
      'KERNEL_REGISTER_FAILED',
      { plugin: plugin.name, reason: reasonOf(error) },
      { cause: error }
    )
  }
}

function checkProvidedServices(plugin: Plugin, { container, providers }: RegistrationOptions): void {
  for (const token of plugin.provides ?? []) {
    if (providers.get(token) === plugin && !container.isBound(token))
      throw new KernelError('KERNEL_SERVICE_UNBOUND', { plugin: plugin.name, service: serviceName(token) })
  }
}

/** A view of the registry that restricts one plugin to the tokens in its manifest. */
class PluginRegistry implements ServiceRegistry {
  constructor(
    private readonly plugin: Plugin,
    private readonly registration: RegistrationOptions
  ) {}

  bind<T>(token: Token<T>, factory: (services: Services) => T): void {
    this.#check(token, 'provides')
    checkFactory(token, factory)
    const { container, providers } = this.registration
    if (providers.get(token) === this.plugin) container.bind(token, factory)
  }

  add<T>(token: Token<T>, factory: (services: Services) => T): void {
    this.#check(token, 'extends')
    checkFactory(token, factory)
    this.registration.container.add(token, factory)
  }

  #check(token: Token<unknown>, list: 'provides' | 'extends'): void {
    if (this.plugin[list]?.includes(token)) return
    throw new KernelError('KERNEL_SERVICE_UNPROMISED', {
      plugin: this.plugin.name,
      service: serviceName(token),
      list
    })
  }
}

/** Validates the factory early. Otherwise the error would be attributed to the first plugin that uses the service. */
function checkFactory(token: Token<unknown>, factory: unknown): void {
  if (typeof factory !== 'function')
    throw new TypeError(`expected a factory function for ${serviceName(token)}, such as () => ({ ... })`)
}
