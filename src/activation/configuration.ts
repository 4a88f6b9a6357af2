import type { PluginRecord } from '../eventstore/index.js'
import { type ContextPlugin, reasonOf } from '../kernel/index.js'
import { ServerError } from '../wire/index.js'
import type { ContextConfig, PerContext } from './per-context.js'

/** Returns the content of a secret. Rejects with an error that names the file. */
export type SecretReader = (name: string) => Promise<string>

/** The name has no slash and no leading dot, so it cannot leave the directory. */
const SECRET_REFERENCE = /^secret:(\w[\w.-]*)$/

export function perContextOf({ manifest }: ContextPlugin): PerContext {
  return manifest.perContext as PerContext
}

/** Throws AXONIQ-2701 unless the configuration is valid. That of an inactive plugin may still lack required properties. */
export function checkConfiguration(plugin: ContextPlugin, { config, isActive }: PluginRecord): void {
  const { config: declarations = [], validate } = perContextOf(plugin)
  const sensitive = declarations.filter(({ name, sensitive }) => sensitive && Object.hasOwn(config, name))
  // The error does not quote the value, which is probably the secret itself.
  const literals = sensitive
    .filter(({ name, type }) => !referencesIn(config[name]!, type).every(one => SECRET_REFERENCE.test(one)))
    .map(
      ({ name }) =>
        `${name} is sensitive: put its value into a file in myelin.secrets.directory on each node, and set it to secret:FILE.`
    )
  const missing = declarations.filter(({ name, required }) => required && !Object.hasOwn(config, name))
  // `validate` sees only references to secrets, so it need not wait for them. It may be what keeps a password in a URL from being stored.
  const standIns = Object.fromEntries(
    missing.filter(({ sensitive }) => sensitive).map(({ name }) => [name, 'secret:unset'])
  )
  const { settings, problems } = plugin.configure({ ...config, ...standIns })
  const all = [
    ...problems,
    ...literals,
    ...(isActive ? missing.map(({ name }) => `${name} is required.`) : [])
  ]
  try {
    if (all.length === 0 && missing.every(({ sensitive }) => sensitive))
      requireSynchronous(validate?.(settings))
  } catch (error) {
    all.push(`${reasonOf(error)}.`)
  }
  if (all.length > 0)
    throw new ServerError(
      'AXONIQ-2701',
      `The configuration of plugin ${plugin.manifest.name} is invalid: ${all.join(' ')}`
    )
}

function referencesIn(value: string, type: string): string[] {
  return type === 'list' ? value.split(',').map(item => item.trim()) : [value]
}

function requireSynchronous(result: unknown): void {
  if (!(result instanceof Promise)) return
  // An unhandled rejection would end the process.
  result.catch(() => {})
  throw new TypeError("The plugin's validate must not be async")
}

/** Validates a configuration, and replaces the references to secrets. `secrets` receives each secret that is read, by name. */
export async function resolveConfiguration(
  plugin: ContextPlugin,
  record: PluginRecord,
  readSecret: SecretReader,
  secrets: Map<string, string>
): Promise<ContextConfig> {
  checkConfiguration(plugin, record)
  const values = { ...record.config }
  const lists = new Map<string, string[]>()
  for (const { name, type, sensitive } of perContextOf(plugin).config ?? []) {
    if (!sensitive || !Object.hasOwn(values, name)) continue
    const names = referencesIn(values[name]!, type).map(one => SECRET_REFERENCE.exec(one)![1]!)
    const contents = await Promise.all(names.map(one => readSecret(one)))
    for (const [i, one] of names.entries()) secrets.set(one, contents[i]!)
    if (type === 'list') lists.set(name, contents)
    else values[name] = contents[0]!
  }
  const { settings } = plugin.configure(values)
  // A secret may contain commas, so a list of secrets cannot be parsed from a text.
  const parseList = settings.list.bind(settings)
  return Object.assign(settings, { list: (name: string) => lists.get(name) ?? parseList(name) })
}

/** Returns an error without the secrets. It is a copy with only the name, code, message and stack, because any other member may hold one. */
export function redactError(error: unknown, secrets: readonly string[]): unknown {
  if (secrets.length === 0) return error
  const redact = (text: unknown) =>
    secrets.reduce((rest, secret) => rest.replaceAll(secret, '******'), String(text))
  if (!(error instanceof Error)) return redact(reasonOf(error))
  const message = redact(error.message)
  const copy =
    error instanceof ServerError
      ? new ServerError(error.code, message)
      : Object.assign(new Error(message), { name: error.name })
  return Object.assign(copy, { stack: redact(error.stack) })
}
