import type { Container } from '../container.js'
import { KernelError, pluginError } from '../kernel-error.js'
import type { Logger } from '../logger.js'
import type { Plugin, ServiceRegistry } from '../plugin.js'
import type { Settings } from '../settings.js'
import { serviceName, type Token } from '../token.js'

export interface RegistrationOptions {
  readonly container: Container
  readonly settings: Settings
  /** The selected provider of each service. If any other plugin binds the same service, that binding is ignored. */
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
  const services = pluginRegistry(plugin, registration)
  const { settings } = registration
  try {
    plugin.register({ services, settings, log: registration.loggerFor(plugin) })
  } catch (error) {
    if (error instanceof KernelError) throw error
    throw pluginError('KERNEL_REGISTER_FAILED', plugin.name, error)
  }
}

function checkProvidedServices(plugin: Plugin, { container, providers }: RegistrationOptions): void {
  for (const token of plugin.provides ?? []) {
    if (providers.get(token) === plugin && !container.isBound(token))
      throw new KernelError('KERNEL_SERVICE_UNBOUND', { plugin: plugin.name, service: serviceName(token) })
  }
}

/** Returns a view of the registry through which a plugin can bind only the tokens listed in its manifest. */
function pluginRegistry(plugin: Plugin, { container, providers }: RegistrationOptions): ServiceRegistry {
  const check = (token: Token<unknown>, factory: unknown, list: 'provides' | 'extends') => {
    const service = serviceName(token)
    if (!plugin[list]?.includes(token))
      throw new KernelError('KERNEL_SERVICE_UNPROMISED', { plugin: plugin.name, service, list })
    // Validate the factory now. Otherwise the error would be attributed to the first plugin that uses the service.
    if (typeof factory !== 'function')
      throw new TypeError(`expected a factory function for ${service}, such as () => ({ ... })`)
  }
  return {
    bind(token, factory) {
      check(token, factory, 'provides')
      if (providers.get(token) === plugin) container.bind(token, factory)
    },
    add(token, factory) {
      check(token, factory, 'extends')
      container.add(token, factory)
    }
  }
}
