import { serviceName, type Token, tokenName, unversionedName } from '../di/token.js'
import { wiringOf } from '../di/wiring.js'
import { KernelError } from '../kernel-error.js'
import type { Plugin } from '../plugin.js'

export interface ProviderSelection {
  /** The plugins that will run, in their original order. */
  readonly plugins: readonly Plugin[]
  /** The selected provider of each service. */
  readonly providers: ReadonlyMap<symbol, Plugin>
  /** Plugins that were loaded but will not run, because other plugins provide their services. */
  readonly replaced: readonly Plugin[]
}

/**
 * Selects a provider for each service. If several plugins provide it, `myelin.services.<service>` must name one, or this throws. The other
 * candidates do not run, unless they also provide a different service that some plugin needs.
 */
export function selectServiceProviders(
  plugins: readonly Plugin[],
  named: ReadonlyMap<string, string>
): ProviderSelection {
  const candidates = candidatesByToken(plugins)
  checkNames(named, candidates)
  const providers = new Map<Token<unknown>, Plugin>()
  const unselected = new Set<Plugin>()
  for (const [token, several] of candidates) {
    const chosen = choose(token, several, named)
    providers.set(token, chosen)
    for (const other of several) if (other !== chosen) unselected.add(other)
  }
  const replaced = findUnneeded(plugins, providers, unselected)
  for (const [token, provider] of providers) if (replaced.has(provider)) providers.delete(token)
  return { plugins: plugins.filter(plugin => !replaced.has(plugin)), providers, replaced: [...replaced] }
}

function candidatesByToken(plugins: readonly Plugin[]): Map<Token<unknown>, Plugin[]> {
  const candidates = new Map<Token<unknown>, Plugin[]>()
  for (const plugin of plugins) {
    for (const token of wiringOf(plugin).provides)
      candidates.set(token, [...(candidates.get(token) ?? []), plugin])
  }
  return candidates
}

function choose(
  token: Token<unknown>,
  candidates: readonly Plugin[],
  named: ReadonlyMap<string, string>
): Plugin {
  const name = [...named].find(([service]) => namesService(service, token))?.[1]
  const chosen = candidates.find(plugin => plugin.name === name)
  if (chosen !== undefined) return chosen
  if (candidates.length === 1) return candidates[0]!
  throw new KernelError('KERNEL_SERVICE_AMBIGUOUS', {
    service: serviceName(token),
    plugins: namesOf(candidates),
    first: candidates[0]!.name
  })
}

/** Rejects a `myelin.services.*` property whose value is not a provider of that service, so that a typo does not go unnoticed. */
function checkNames(
  named: ReadonlyMap<string, string>,
  candidates: ReadonlyMap<Token<unknown>, readonly Plugin[]>
): void {
  for (const [service, plugin] of named) {
    const providers = [...candidates]
      .filter(([token]) => namesService(service, token))
      .flatMap(([, several]) => several)
    if (providers.some(({ name }) => name === plugin)) continue
    throw new KernelError('KERNEL_SERVICE_CHOICE', {
      service,
      plugin,
      plugins: namesOf(providers) || 'no loaded plugin'
    })
  }
}

/** Matches a short name (`KeyValueStore`) or a full name (`storage/KeyValueStore@1`). Ignores case to support environment variables. */
function namesService(written: string, token: Token<unknown>): boolean {
  const name = written.toLowerCase()
  return name === serviceName(token).toLowerCase() || name === tokenName(token).toLowerCase()
}

/** Returns the unselected providers that no other plugin needs. Repeats until stable: removing one may make its dependencies unneeded. */
function findUnneeded(
  plugins: readonly Plugin[],
  providers: ReadonlyMap<Token<unknown>, Plugin>,
  unselected: ReadonlySet<Plugin>
): Set<Plugin> {
  const out = new Set<Plugin>()
  const isNeeded = (candidate: Plugin) => {
    const remaining = plugins.filter(plugin => plugin !== candidate && !out.has(plugin))
    const needed = new Set(remaining.flatMap(plugin => wiringOf(plugin).uses.map(({ key }) => key)))
    return wiringOf(candidate).provides.some(token => providers.get(token) === candidate && needed.has(token))
  }
  for (let next: Plugin | undefined; ;) {
    next = [...unselected].find(candidate => !out.has(candidate) && !isNeeded(candidate))
    if (next === undefined) return out
    out.add(next)
  }
}

function namesOf(plugins: readonly Plugin[]): string {
  return plugins.map(({ name }) => name).join(' and ')
}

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
