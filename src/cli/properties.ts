export interface SplitArguments {
  /** Arguments of the form `--name=value`, `--name` or `-Dname=value`. */
  readonly properties: readonly string[]
  readonly others: readonly string[]
}

/** Separates the properties on a command line from all other arguments. */
export function splitArguments(args: readonly string[]): SplitArguments {
  const isProperty = (arg: string) => /^(--[A-Za-z]|-D[^=])/.test(arg)
  return { properties: args.filter(isProperty), others: args.filter(arg => !isProperty(arg)) }
}

/** Returns the error message for an argument that is not a property. */
export function unexpectedArgumentMessage(command: string, argument: string): string {
  return `error: unexpected argument ${argument} for myelin ${command}. Specify properties as --name=value.\n`
}
