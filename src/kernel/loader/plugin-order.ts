import { KernelError } from '../kernel-error.js'
import type { Plugin } from '../plugin.js'
import { serviceName, type Token } from '../token.js'
import type { ProviderSelection } from './provider-selection.js'

interface Dependency {
  readonly on: Plugin
  readonly why: string
}

/**
 * Sorts plugins topologically. A service's provider comes before its users, and a contributor comes before the plugins that collect its
 * contributions. Unrelated plugins keep their order from `myelin.plugins`. The services in `kernelServices` do not need a provider.
 * `advice` is appended to a KERNEL_SERVICE_MISSING error.
 */
export function orderPlugins(
  choice: ProviderSelection,
  kernelServices: ReadonlySet<Token<unknown>>,
  advice?: string
): Plugin[] {
  const ordered = new Set<Plugin>()
  const path: { readonly plugin: Plugin; why: string }[] = []

  function visit(plugin: Plugin): void {
    if (ordered.has(plugin)) return
    const start = path.findIndex(step => step.plugin === plugin)
    if (start >= 0) throw cycleError(path.slice(start))
    const missing = plugin.requires?.find(token => !choice.providers.has(token) && !kernelServices.has(token))
    if (missing !== undefined)
      throw new KernelError(
        'KERNEL_SERVICE_MISSING',
        { plugin: plugin.name, service: serviceName(missing) },
        { advice }
      )
    const step = { plugin, why: '' }
    path.push(step)
    for (const { on, why } of dependenciesOf(plugin, choice)) {
      step.why = why
      visit(on)
    }
    path.pop()
    ordered.add(plugin)
  }

  for (const plugin of choice.plugins) rejectKernelServices(plugin, kernelServices)
  for (const plugin of choice.plugins) visit(plugin)
  return [...ordered]
}

function dependenciesOf(plugin: Plugin, { plugins, providers }: ProviderSelection): Dependency[] {
  const needs: Dependency[] = []
  const need = (on: Plugin | undefined, token: Token<unknown>, relation: string) => {
    if (on !== undefined && on !== plugin)
      needs.push({ on, why: `${plugin.name} ${relation} ${serviceName(token)} from ${on.name}` })
  }
  for (const token of plugin.requires ?? []) need(providers.get(token), token, 'requires')
  for (const token of plugin.optional ?? []) need(providers.get(token), token, 'uses')
  for (const token of plugin.collects ?? []) {
    for (const other of plugins) if (other.extends?.includes(token)) need(other, token, 'collects')
  }
  return needs
}

function rejectKernelServices(
  { name, provides = [] }: Plugin,
  kernelServices: ReadonlySet<Token<unknown>>
): void {
  const token = provides.find(provided => kernelServices.has(provided))
  if (token !== undefined)
    throw new KernelError('KERNEL_SERVICE_RESERVED', { plugin: name, service: serviceName(token) })
}

function cycleError(steps: readonly { readonly plugin: Plugin; readonly why: string }[]): KernelError {
  const names = [...steps, steps[0]!].map(({ plugin }) => plugin.name)
  return new KernelError('KERNEL_PLUGIN_CYCLE', {
    cycle: names.join(' -> '),
    reasons: steps.map(({ why }) => why).join(', ')
  })
}
