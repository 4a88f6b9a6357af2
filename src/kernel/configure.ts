import { type Configuration, type Reading, readConfiguration, requireUsable } from './config/configuration.js'
import { ConfigurationError } from './config/configuration-error.js'
import { KernelError } from './kernel-error.js'
import type { PropertyDeclaration } from './plugin.js'

export interface Surroundings {
  readonly argv: readonly string[]
  readonly env: NodeJS.ProcessEnv
  readonly cwd: string
}

/**
 * The configuration is read twice when a plugin declares properties, because the list of plugins is itself a property. The first
 * reading does not refuse unknown keys: they may belong to a plugin.
 */
export function readBeforePlugins(surroundings: Surroundings): Reading {
  return inWords(() => {
    const reading = readConfiguration(surroundings)
    if (reading.problems.length > 0) throw new ConfigurationError(reading.problems)
    return reading
  })
}

export function readWithPlugins(
  first: Reading,
  surroundings: Surroundings,
  declarations: readonly PropertyDeclaration[]
): Configuration {
  return inWords(() =>
    requireUsable(declarations.length === 0 ? first : readConfiguration({ ...surroundings, declarations }))
  )
}

function inWords<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error
    throw new KernelError('KERNEL_CONFIGURATION', { problems: error.message }, { cause: error })
  }
}
