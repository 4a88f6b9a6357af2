import { Admission } from '../admission/admission.js'
import { SchedulerToken } from '../async/scheduler.js'
import { Clock } from '../clock.js'
import { ConfigurationReport } from '../config/effective.js'
import { ContextPlugin } from '../context-plugin.js'
import type { Token } from '../di/token.js'
import { wiringOf } from '../di/wiring.js'
import { Fatal } from '../fatal.js'
import { BUILT_IN_ORIGIN, KernelInfo, type PluginInfo } from '../kernel-info.js'
import { Logger } from '../logger.js'
import { LoggerControl } from '../logging/logger-control.js'
import type { Plugin, PropertyDeclaration } from '../plugin.js'
import type { Product } from '../product.js'
import { Settings } from '../settings.js'
import { ADD_ONS_DIRECTORY, BUILT_IN_DIRECTORY, loadAddOnProperties } from './add-ons.js'
import { defaultPlugins } from './default-plugins.js'
import { type LoadedPlugin, loadPlugins, type PluginLoadListener } from './load-plugins.js'
import type { PluginSearchPaths } from './locate-plugin.js'
import { readPluginList } from './plugin-list.js'
import { orderPlugins } from './plugin-order.js'
import { collectPluginProperties } from './property-claims.js'
import { checkDependencies, selectServiceProviders } from './provider-selection.js'

/** The plugins that will run. They have passed every check that is possible without creating a service. */
export interface PluginSelection {
  /** The plugins in startup order. */
  readonly plugins: readonly Plugin[]
  readonly providers: ReadonlyMap<symbol, Plugin>
  readonly replaced: readonly Plugin[]
  readonly warnings: readonly string[]
  /** The properties of the third-party plugins. */
  readonly declarations: readonly PropertyDeclaration[]
  readonly infos: readonly PluginInfo[]
}

export interface SelectPluginsOptions {
  readonly cwd: string
  readonly product: Product
  /** Overrides `myelin.plugins`. */
  readonly plugins?: readonly (string | Plugin)[]
  /** Services supplied by the embedding program, which therefore need no provider. */
  readonly externalServices?: readonly Token<unknown>[]
  readonly onLoaded?: PluginLoadListener
}

const KERNEL_SERVICES = [
  Settings,
  ConfigurationReport,
  Logger,
  LoggerControl,
  Clock,
  SchedulerToken,
  KernelInfo,
  Fatal,
  Admission
]

/** Loads the configured plugins, selects a provider for each service, and determines the startup order. */
export async function selectPlugins(
  settings: Settings,
  options: SelectPluginsOptions
): Promise<PluginSelection> {
  const searchPaths = pluginSearchPaths(settings, options.cwd)
  const { entries, advice, removalHint } = options.plugins
    ? { entries: options.plugins }
    : readPluginList(settings.list('myelin.plugins'))
  const loaded = await loadPlugins(entries, searchPaths, options.product, options.onLoaded)
  const choice = selectServiceProviders(
    loaded.map(({ plugin }) => plugin),
    settings.map('myelin.services')
  )
  const kernelServices = new Set<Token<unknown>>([...KERNEL_SERVICES, ...(options.externalServices ?? [])])
  checkDependencies(choice, kernelServices, advice ?? removalHint)
  const plugins = orderPlugins(choice)
  return {
    plugins,
    providers: choice.providers,
    warnings: advice === undefined ? [] : [advice],
    replaced: choice.replaced,
    declarations: collectPluginProperties(plugins, await loadAddOnProperties()),
    infos: plugins.map(plugin => describePlugin(loaded.find(other => other.plugin === plugin)!))
  }
}

function describePlugin({ plugin, origin }: LoadedPlugin): PluginInfo {
  const { name, version, perContext, findings = {} } = plugin
  const { provides, contributes } = wiringOf(plugin)
  return {
    name,
    version,
    origin,
    isDefault: origin === BUILT_IN_ORIGIN && defaultPlugins().includes(name),
    isNodeWide:
      perContext === undefined || provides.length > 0 || contributes.some(point => point !== ContextPlugin),
    isPerContext: perContext !== undefined,
    findingKinds: Object.keys(findings)
  }
}

export function pluginSearchPaths(settings: Settings, cwd: string): PluginSearchPaths {
  return { builtIn: [BUILT_IN_DIRECTORY, ADD_ONS_DIRECTORY], cwd, path: settings.list('myelin.plugin-path') }
}
