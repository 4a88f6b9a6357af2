import {
  type ConfigLoadOptions,
  type Configuration,
  readConfiguration,
  requireValidConfiguration,
  type UncheckedConfiguration
} from './config/configuration.js'
import { ConfigurationError } from './config/configuration-error.js'
import type { ConfigurationInputs } from './config/sources/gather.js'
import { KernelError } from './kernel-error.js'
import type { PropertyDeclaration } from './plugin.js'

/** The arguments, environment variables and working directory of the process. */
export type ProcessEnvironment = Omit<ConfigurationInputs, 'file'>

type Inputs = ProcessEnvironment & Pick<ConfigLoadOptions, 'declarations'>

/**
 * Reads the configuration for the first time, to find out which plugins to load. Unknown keys are not rejected yet, because a plugin may
 * declare them. Throws KERNEL_CONFIGURATION if a value is invalid.
 */
export function readInitialConfiguration(inputs: Inputs): UncheckedConfiguration {
  return withKernelError(() => {
    const reading = readConfiguration(inputs)
    if (reading.problems.length > 0) throw new ConfigurationError(reading.problems)
    return reading
  })
}

/** Returns the final configuration, reading it a second time if a third-party plugin declares properties. Throws KERNEL_CONFIGURATION. */
export function readFinalConfiguration(
  first: UncheckedConfiguration,
  inputs: Inputs,
  declarations: readonly PropertyDeclaration[]
): Configuration {
  return withKernelError(() =>
    requireValidConfiguration(
      declarations.length === 0
        ? first
        : readConfiguration({ ...inputs, declarations: [...(inputs.declarations ?? []), ...declarations] })
    )
  )
}

function withKernelError<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error
    throw new KernelError('KERNEL_CONFIGURATION', { problems: error.message }, { cause: error })
  }
}
