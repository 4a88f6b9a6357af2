import { type ConfigCheckOutput, checkConfiguration, NO_FINDINGS } from './config/check.js'
import { type ConfigLoadOptions, readConfiguration } from './config/configuration.js'
import { ConfigurationError } from './config/configuration-error.js'
import { wiringOf } from './di/wiring.js'
import { KernelError } from './kernel-error.js'
import { loadAddOnProperties } from './loader/add-ons.js'
import { selectPlugins } from './loader/select-plugins.js'
import type { CheckContext, Findings, Plugin, PropertyDeclaration } from './plugin.js'
import { readProduct } from './product.js'

/** Implements `myelin config check`: reads the configuration and loads, validates and orders the plugins, without starting them. */
export async function checkServerConfiguration(
  options: Omit<ConfigLoadOptions, 'declarations'>
): Promise<ConfigCheckOutput> {
  const ofAddOns = await loadAddOnProperties()
  const { plugins, warnings, problem, ...added } = await trySelectPlugins({
    ...options,
    declarations: ofAddOns
  })
  const declarations = [...ofAddOns, ...added.declarations]
  const findings = await runPluginChecks(plugins, { ...options, declarations })
  const problems = problem === undefined ? findings.problems : [problem]
  return checkConfiguration(
    { ...options, declarations },
    { ...findings, problems, warnings: [...warnings, ...findings.warnings] }
  )
}

interface LoadedSelection {
  readonly plugins: readonly Plugin[]
  readonly declarations: readonly PropertyDeclaration[]
  readonly warnings: readonly string[]
  readonly problem?: string
}

const NO_PLUGINS: LoadedSelection = { plugins: [], declarations: [], warnings: [] }

async function trySelectPlugins(options: ConfigLoadOptions): Promise<LoadedSelection> {
  try {
    const { settings, problems } = readConfiguration(options)
    if (problems.length > 0) return NO_PLUGINS
    return await selectPlugins(settings, { cwd: options.cwd, product: readProduct() })
  } catch (error) {
    if (error instanceof KernelError) return { ...NO_PLUGINS, problem: error.message }
    // `checkConfiguration` reports this error.
    if (error instanceof ConfigurationError) return NO_PLUGINS
    throw error
  }
}

async function runPluginChecks(plugins: readonly Plugin[], options: ConfigLoadOptions): Promise<Findings> {
  const checks = plugins.flatMap(({ check }) => check ?? [])
  if (checks.length === 0) return NO_FINDINGS
  const { settings, problems } = readConfiguration(options)
  // The checks need valid settings. `checkConfiguration` reports the invalid ones.
  if (problems.length > 0) return NO_FINDINGS
  const context: CheckContext = {
    isProvided: service => plugins.some(plugin => wiringOf(plugin).provides.includes(service))
  }
  const results = await Promise.all(checks.map(check => check(settings, context)))
  return {
    // Deduplicated, because several plugins may report the same problem for their ports.
    problems: [...new Set(results.flatMap(({ problems }) => problems))],
    warnings: results.flatMap(({ warnings }) => warnings),
    notes: results.flatMap(({ notes }) => notes)
  }
}
