import { serviceName, tokenName, unversionedName } from '../di/token.js'
import { wiringOf } from '../di/wiring.js'
import { KernelError } from '../kernel-error.js'
import type { Plugin } from '../plugin.js'
import type { ProviderSelection } from './provider-selection.js'

/**
 * Checks that the plugins fit together. The services in `kernelServices` need no provider, and no plugin may provide them. `advice` is
 * appended to KERNEL_SERVICE_MISSING. Also throws KERNEL_SERVICE_RESERVED and KERNEL_SERVICE_VERSION.
 */
export function checkDependencies(
  { plugins, providers }: ProviderSelection,
  kernelServices: ReadonlySet<symbol>,
  advice?: string
): void {
  const provided = new Set([...kernelServices, ...providers.keys()])
  const used = new Set(plugins.flatMap(plugin => wiringOf(plugin).uses.map(({ key }) => key)))
  for (const plugin of plugins) {
    const { provides, contributes, uses } = wiringOf(plugin)
    const reserved = provides.find(token => kernelServices.has(token))
    if (reserved !== undefined)
      throw new KernelError('KERNEL_SERVICE_RESERVED', {
        plugin: plugin.name,
        service: serviceName(reserved)
      })
    for (const point of contributes) rejectOtherVersion(plugin, point, used)
    for (const { key, mode } of uses) {
      if (mode !== 'all') rejectOtherVersion(plugin, key, provided)
      if (mode === 'required' && !provided.has(key))
        throw new KernelError(
          'KERNEL_SERVICE_MISSING',
          { plugin: plugin.name, service: serviceName(key) },
          { advice }
        )
    }
  }
}

/** Without this check, a contribution to another major version of an extension point, such as an interceptor, would be silently ignored. */
function rejectOtherVersion(plugin: Plugin, key: symbol, known: ReadonlySet<symbol>): void {
  if (known.has(key)) return
  const other = [...known].find(candidate => unversionedName(candidate) === unversionedName(key))
  if (other !== undefined)
    throw new KernelError('KERNEL_SERVICE_VERSION', {
      plugin: plugin.name,
      service: tokenName(key),
      available: tokenName(other)
    })
}
