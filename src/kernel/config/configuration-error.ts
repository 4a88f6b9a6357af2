/** Thrown for an invalid configuration. The message lists every problem. */
export class ConfigurationError extends Error {
  override readonly name = 'ConfigurationError'

  constructor(readonly problems: readonly string[]) {
    super(
      problems.length === 1
        ? `Invalid configuration: ${problems[0]}`
        : `Invalid configuration (${problems.length} problems):\n${problems.map(problem => `  - ${problem}`).join('\n')}`
    )
  }
}
