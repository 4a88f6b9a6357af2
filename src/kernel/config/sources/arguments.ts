import type { RawEntry } from './source.js'

export interface ArgumentProperties {
  /** Arguments of the form `--name=value`. */
  readonly options: readonly RawEntry[]
  /** Java-style system properties of the form `-Dname=value`. */
  readonly system: readonly RawEntry[]
}

/** Extracts the properties from command-line arguments, ignoring all other arguments. */
export function parseArguments(argv: readonly string[]): ArgumentProperties {
  const options: RawEntry[] = []
  for (const argument of argv) {
    const match = /^--([A-Za-z][^=]*)(?:=(.*))?$/s.exec(argument)
    if (match !== null) options.push({ key: match[1]!, value: match[2], where: `argument --${match[1]}` })
  }
  return { options, system: parseSystemProperties(argv, 'argument') }
}

/** Extracts the `-D` options from `JAVA_OPTS` and the JVM's other option variables. */
export function parseJavaOptions(env: NodeJS.ProcessEnv): RawEntry[] {
  return ['JAVA_OPTS', 'JAVA_TOOL_OPTIONS', 'JDK_JAVA_OPTIONS', '_JAVA_OPTIONS'].flatMap(name =>
    parseSystemProperties(splitArguments(env[name] ?? ''), name)
  )
}

function parseSystemProperties(args: readonly string[], origin: string): RawEntry[] {
  const entries: RawEntry[] = []
  for (const arg of args) {
    const match = /^-D([^=]+)(?:=(.*))?$/s.exec(arg)
    if (match !== null) entries.push({ key: match[1]!, value: match[2], where: `${origin} -D${match[1]}` })
  }
  return entries
}

/** Splits on whitespace, except inside quotes. */
function splitArguments(text: string): string[] {
  const args: string[] = []
  for (const [arg] of text.matchAll(/(?:[^\s"']|"[^"]*"|'[^']*')+/g)) args.push(arg.replace(/["']/g, ''))
  return args
}
