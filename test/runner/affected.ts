// Finds the test files that a change can affect. When in doubt, a file counts as affected.
import { posix } from 'node:path'

/** What a module depends on. All paths are those of sources, relative to the repository's root. */
interface Dependencies {
  /** The modules that it imports, or starts as a process or a worker. */
  readonly modules: readonly string[]
  /** The files and directories that it may read. */
  readonly paths: readonly string[]
}

/** These change how every file is built or run. */
const AFFECTING_ALL = /^(package(-lock)?\.json|tsconfig\.json|test\/runner\/(?!.*\.test\.ts$).*\.ts)$/

/** What `scripts/bundle.mjs` reads, and the executable that runs its output. */
const SHIPPED = ['bin', 'src', 'plugins', 'scripts', 'examples/university', 'packages/client/package.json']

/**
 * Returns the changed files, and the modules that depend on one of them, directly or not. `compiled` maps each module's source to its
 * JavaScript, which no longer has the imports of types; the compiler checks those.
 */
export function affectedBy(changed: readonly string[], compiled: ReadonlyMap<string, string>): Set<string> {
  const sources = [...compiled.keys()]
  if (changed.some(file => AFFECTING_ALL.test(file))) return new Set([...changed, ...sources])
  const affected = new Set(changed)
  const dependents = new Map<string, string[]>()
  for (const [source, code] of compiled) {
    const { modules, paths } = dependenciesOf(source, code, sources)
    for (const module of modules) dependents.set(module, [...(dependents.get(module) ?? []), source])
    if (changed.some(file => paths.some(path => isWithin(file, path)))) affected.add(source)
  }
  // The loop also visits what it adds.
  for (const file of affected) for (const dependent of dependents.get(file) ?? []) affected.add(dependent)
  return affected
}

/** Reads the dependencies from the module's string literals, which also finds the scripts and fixtures that it does not import. */
function dependenciesOf(source: string, code: string, sources: readonly string[]): Dependencies {
  const literals = Array.from(code.matchAll(/(?<=['"`])[\w.][\w./-]*(?=['"`]|\$\{)/g), ([text]) => text)
  const beside = literals.map(text => posix.join(posix.dirname(source), text))
  const fromRoot = literals.map(text => posix.normalize(text.replace(/^dist\//, '')))
  const modules = [...beside, ...fromRoot].filter(path => path.endsWith('.js')).map(sourceOf)

  if (source === 'src/kernel/loader/locate-plugin.ts')
    modules.push(...sources.filter(path => /^plugins\/.+\/index\.ts$/.test(path)))
  if (source === 'test/support/shipped-server.ts') return { modules, paths: SHIPPED }
  if (source === 'test/support/repository.ts' || !source.startsWith('test/')) return { modules, paths: [] }
  if (code.includes('repositoryFiles(')) return { modules, paths: ['.'] }
  const paths = [
    ...(code.includes('import.meta') ? beside : []),
    ...(code.includes('repository') ? fromRoot : [])
  ]
  return { modules, paths }
}

function sourceOf(script: string): string {
  return script.replace(/\.js$/, '.ts')
}

function isWithin(file: string, path: string): boolean {
  return !posix.relative(path, file).startsWith('..')
}
