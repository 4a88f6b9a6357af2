import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { KernelError, reasonOf } from '../kernel-error.js'
import { MYELIN_PACKAGE_NAME } from './myelin-package.js'

/** The fields of a plugin's `package.json` that the loader uses. */
export interface PluginPackageJson {
  /** The plugin's entry file, relative to its directory. */
  readonly entry: string | undefined
  /** The file that implements each CLI command, relative to the plugin's directory. */
  readonly commands: ReadonlyMap<string, string>
  /** Whether an add-on is loaded unless `myelin.plugins` removes it, from `myelin.default`. Other plugins must be listed. */
  readonly isDefault: boolean
  /** The compatible versions of Myelin, from `engines.myelin`. */
  readonly myelinRange: string | undefined
  /** The required peer dependencies. */
  readonly peers: ReadonlyMap<string, string>
  /** Whether installing the package makes npm fetch a package named `myelin` from a registry. */
  readonly fetchesMyelin: boolean
}

const WITHOUT_PACKAGE: PluginPackageJson = {
  entry: undefined,
  isDefault: false,
  myelinRange: undefined,
  commands: new Map(),
  peers: new Map(),
  fetchesMyelin: false
}

interface PackageJson {
  readonly main?: unknown
  readonly myelin?: {
    readonly plugin?: unknown
    readonly default?: unknown
    readonly commands?: Readonly<Record<string, string>>
  }
  readonly engines?: { readonly myelin?: string }
  readonly dependencies?: Readonly<Record<string, string>>
  readonly optionalDependencies?: Readonly<Record<string, string>>
  readonly peerDependencies?: Readonly<Record<string, string>>
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>
}

/** Reads a plugin's `package.json`. The file is optional: a directory with only an `index.js` is also a valid plugin. */
export function readPluginPackageJson(directory: string, plugin: string): PluginPackageJson {
  const file = join(directory, 'package.json')
  if (!existsSync(file)) return WITHOUT_PACKAGE
  try {
    return interpret(JSON.parse(readFileSync(file, 'utf8')) as PackageJson)
  } catch (error) {
    throw new KernelError(
      'KERNEL_PLUGIN_PACKAGE',
      { plugin, file, reason: reasonOf(error) },
      { cause: error }
    )
  }
}

function interpret({
  main,
  myelin,
  engines,
  dependencies = {},
  optionalDependencies = {},
  peerDependencies = {},
  peerDependenciesMeta = {}
}: PackageJson): PluginPackageJson {
  const peers = Object.entries(peerDependencies).filter(
    ([name]) => peerDependenciesMeta[name]?.optional !== true
  )
  // npm looks up even an optional peer. A path or a URL has a slash or a colon, unlike a range or a tag.
  const fetchesMyelin = [dependencies, optionalDependencies, peerDependencies].some(listed =>
    /^[^/:]*$/.test(listed[MYELIN_PACKAGE_NAME] ?? '/')
  )
  const entry = [myelin?.plugin, main].find(written => typeof written === 'string')
  const commands = Object.entries(myelin?.commands ?? {})
  if (!commands.every(([name, file]) => /^[a-z][a-z0-9-]*$/.test(name) && typeof file === 'string'))
    throw new Error(
      'myelin.commands must map lowercase command names to files, as in { "moon": "./moon-command.js" }'
    )
  return {
    entry,
    isDefault: myelin?.default === true,
    myelinRange: engines?.myelin,
    commands: new Map(commands),
    peers: new Map(peers),
    fetchesMyelin
  }
}
