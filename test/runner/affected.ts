// Finds the test files that a change can affect. All paths are those of sources, relative to the repository's root.
import { posix } from 'node:path'

interface Dependencies {
  /** The modules whose code it runs, also as a process or a worker. What affects one of them affects it too. */
  readonly modules: string[]
  /** The files and directories that affect it only if they change themselves. */
  readonly paths: string[]
}

/** A name in `import { … } from` or `export { … } from`. */
interface Binding {
  readonly module: string
  /** What that module calls it. */
  readonly name: string
  readonly alias: string
  readonly isExport: boolean
}

const BINDINGS = /^(import|export) \{([^}]*)\} from '(\.[^']*)'/gm
const PATH_LITERAL = /(?<=['"`])[\w.][\w./-]*(?=['"`]|\$\{)/g

/** These change how every file is built or run. */
const AFFECTING_ALL =
  /^((plugins\/.+\/)?package(-lock)?\.json|tsconfig\.json|test\/runner\/(?!.*\.test\.ts$).*\.ts)$/

/** The modules that import others by a path that they find at run time. */
const LOADED_BY: Readonly<Record<string, RegExp>> = {
  'src/kernel/loader/locate-plugin.ts': /^plugins\/.+\/index\.ts$/,
  'src/kernel/loader/add-ons.ts': /^plugins\/add-ons\/.+\/properties\.ts$/,
  'src/cli/plugin-commands.ts': /^plugins\/add-ons\/.+\/command(s?|s\/.+)\.ts$/
}

/** What `scripts/bundle.mjs` reads, and the executable that runs its output. */
const SHIPPED = ['bin', 'src', 'plugins', 'scripts', 'examples/university', 'packages/client/package.json']

/**
 * Returns the changed files, and the modules that depend on one of them, directly or not. `compiled` maps each module's source to its
 * JavaScript, which no longer has the imports of types; the compiler checks those.
 */
export function affectedBy(changed: readonly string[], compiled: ReadonlyMap<string, string>): Set<string> {
  const sources = [...compiled.keys()]
  if (changed.some(file => AFFECTING_ALL.test(file))) return new Set([...changed, ...sources])
  const bindings = new Map([...compiled].map(([source, code]) => [source, bindingsOf(source, code)]))
  const changedPaths = new Set(changed.flatMap(withDirectories))
  const affected = new Set(changed)
  const dependents = new Map(sources.map(source => [source, new Set<string>()]))
  for (const [source, code] of compiled) {
    const found = [imported(source, bindings), named(source, code), loaded(source, sources)]
    for (const module of found.flatMap(({ modules }) => modules)) dependents.get(module)?.add(source)
    if (found.some(({ paths }) => paths.some(path => changedPaths.has(path)))) affected.add(source)
  }
  // The loop also visits what it adds.
  for (const file of affected) for (const dependent of dependents.get(file) ?? []) affected.add(dependent)
  return affected
}

/** Follows each imported name to the module that defines it. Otherwise, an area's index file would make everything depend on all of it. */
function imported(source: string, bindings: ReadonlyMap<string, readonly Binding[]>): Dependencies {
  const dependencies: Dependencies = { modules: [], paths: [] }
  const follow = ({ module, name }: Binding) => {
    const next = bindings.get(module)?.find(({ isExport, alias }) => isExport && alias === name)
    if (next === undefined) return void dependencies.modules.push(module)
    dependencies.paths.push(module)
    follow(next)
  }
  bindings.get(source)!.forEach(follow)
  return dependencies
}

/** Reads the module's string literals, to find its other imports, the scripts that it starts, and the files that a test reads. */
function named(source: string, code: string): Dependencies {
  const literals = [...new Set(code.replace(BINDINGS, '').match(PATH_LITERAL))]
  const beside = literals.map(text => posix.join(posix.dirname(source), text, '.'))
  const fromRoot = literals.map(text => posix.join(text.replace(/^dist(\/|$)/, ''), '.'))
  const modules = [...beside, ...fromRoot].filter(path => path.endsWith('.js')).map(sourceOf)
  if (!source.startsWith('test/') || source === 'test/support/repository.ts') return { modules, paths: [] }
  const paths = [
    ...(code.includes('import.meta') ? beside : []),
    // Tests run in the repository's root.
    ...(/repository|node:fs/.test(code) ? fromRoot : []),
    ...(code.includes('repositoryFiles(') ? ['.'] : [])
  ]
  return { modules, paths }
}

/** The dependencies that no literal shows: the kernel's on the plugins and add-ons, and the bundle's on its sources. */
function loaded(source: string, sources: readonly string[]): Dependencies {
  const pattern = LOADED_BY[source]
  return {
    modules: pattern === undefined ? [] : sources.filter(path => pattern.test(path)),
    paths: source === 'test/support/shipped-server.ts' ? SHIPPED : []
  }
}

function bindingsOf(source: string, code: string): Binding[] {
  return [...code.matchAll(BINDINGS)].flatMap(([, keyword, list, specifier]) => {
    const module = sourceOf(posix.join(posix.dirname(source), specifier!))
    const entries = list!.split(',').filter(entry => entry.trim() !== '')
    return entries.map(entry => {
      const [name, alias = name] = entry.trim().split(' as ') as [string, string?]
      return { module, name, alias, isExport: keyword === 'export' }
    })
  })
}

function sourceOf(script: string): string {
  return script.replace(/\.js$/, '.ts')
}

/** Returns a path and all directories that contain it, up to `.`. */
function withDirectories(path: string): string[] {
  return path === '.' ? [path] : [path, ...withDirectories(posix.dirname(path))]
}
