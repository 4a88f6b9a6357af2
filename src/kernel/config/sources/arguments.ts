import type { RawEntry } from './source.js'

export interface ArgumentProperties {
  /** Arguments of the form `--name=value`. */
  readonly options: readonly RawEntry[]
  /** Java-style system properties of the form `-Dname=value`. */
  readonly system: readonly RawEntry[]
}

const SYSTEM_PROPERTY = /^-D([^=]+)(?:=(.*))?$/s

/** Extracts the properties from command-line arguments, ignoring all other arguments. */
export function parseArguments(argv: readonly string[]): ArgumentProperties {
  const options = parseEntries(argv, /^--([A-Za-z][^=]*)(?:=(.*))?$/s, 'argument --')
  return { options, system: parseEntries(argv, SYSTEM_PROPERTY, 'argument -D') }
}

/** Extracts the `-D` options from `JAVA_OPTS` and the JVM's other option variables. */
export function parseJavaOptions(env: NodeJS.ProcessEnv): RawEntry[] {
  return ['JAVA_OPTS', 'JAVA_TOOL_OPTIONS', 'JDK_JAVA_OPTIONS', '_JAVA_OPTIONS'].flatMap(name =>
    parseEntries(splitArguments(env[name] ?? ''), SYSTEM_PROPERTY, `${name} -D`)
  )
}

/** Returns an entry for each argument that matches `pattern`, which captures the key and the value. */
function parseEntries(args: readonly string[], pattern: RegExp, origin: string): RawEntry[] {
  return args.flatMap(argument => {
    const [, key, value] = pattern.exec(argument) ?? []
    return key === undefined ? [] : { key, value, where: origin + key }
  })
}

/** Splits on whitespace, except inside quotes. */
function splitArguments(text: string): string[] {
  return Array.from(text.matchAll(/(?:[^\s"']|"[^"]*"|'[^']*')+/g), ([arg]) => arg.replace(/["']/g, ''))
}
