import { serviceName } from '../di/token.js'
import { type Use, wiringOf } from '../di/wiring.js'
import { KernelError } from '../kernel-error.js'
import type { Plugin } from '../plugin.js'
import type { ProviderSelection } from './provider-selection.js'

interface Predecessor {
  readonly plugin: Plugin
  readonly why: string
}

const VERBS = { required: 'requires', optional: 'uses', all: 'collects' } as const

/**
 * Sorts plugins topologically. A service's provider comes before its users, and a contributor comes before the plugins that collect its
 * contributions. Lazy dependencies are ignored, and unrelated plugins keep their order from `myelin.plugins`. Throws KERNEL_PLUGIN_CYCLE.
 */
export function orderPlugins(choice: ProviderSelection): Plugin[] {
  const ordered = new Set<Plugin>()
  const path: { readonly plugin: Plugin; why: string }[] = []

  function visit(plugin: Plugin): void {
    if (ordered.has(plugin)) return
    const start = path.findIndex(step => step.plugin === plugin)
    if (start >= 0) throw cycleError(path.slice(start))
    const step = { plugin, why: '' }
    path.push(step)
    for (const predecessor of predecessorsOf(plugin, choice)) {
      step.why = predecessor.why
      visit(predecessor.plugin)
    }
    path.pop()
    ordered.add(plugin)
  }

  for (const plugin of choice.plugins) visit(plugin)
  return [...ordered]
}

/** Returns the plugins that must start first, in the order of the list, so that the result does not depend on how bindings are arranged. */
function predecessorsOf(plugin: Plugin, { plugins, providers }: ProviderSelection): Predecessor[] {
  const uses = wiringOf(plugin).uses.filter(({ isLazy }) => !isLazy)
  const supplies = (other: Plugin, { key, mode }: Use) =>
    mode === 'all' ? wiringOf(other).contributes.some(point => point === key) : providers.get(key) === other
  return plugins.flatMap(other => {
    const use = other === plugin ? undefined : uses.find(one => supplies(other, one))
    if (use === undefined) return []
    return {
      plugin: other,
      why: `${plugin.name} ${VERBS[use.mode]} ${serviceName(use.key)} from ${other.name}`
    }
  })
}

function cycleError(steps: readonly Predecessor[]): KernelError {
  const names = [...steps, steps[0]!].map(({ plugin }) => plugin.name)
  return new KernelError('KERNEL_PLUGIN_CYCLE', {
    cycle: names.join(' -> '),
    reasons: steps.map(({ why }) => why).join(', ')
  })
}
