import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { buildOnce } from './fixture-build.js'
import { repository } from './repository.js'

type PackageName = 'myelin' | 'myelin-client'

export interface ProjectOptions {
  /** Defaults to both. */
  readonly packages?: readonly PackageName[]
  /** Further packages to link from the repository's node_modules, such as `zod`. */
  readonly libraries?: readonly string[]
}

const readManifest = (directory: string) => JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))

/** Returns the path of a package's tarball. Each build is packed only once, for all tests. */
export async function packed(name: PackageName): Promise<string> {
  const directory = join(repository, 'dist/packed')
  const pack = ['pack', '--ignore-scripts', '--silent', '--pack-destination', directory]
  await buildOnce({
    directory,
    sources: join(repository, 'dist/bundle'),
    build: async () => void execFileSync('npm', [...pack, '.', './packages/client'], { cwd: repository })
  })
  return join(directory, `${name}-${readManifest(repository).version}.tgz`)
}

/**
 * Creates a project of ES modules in a temporary directory, which the caller removes. It has the packed packages, and `tsc` in
 * node_modules/.bin. Their dependencies are linked, so that a test needs no registry.
 */
export async function createPackedProject(options: ProjectOptions = {}): Promise<string> {
  const { packages = ['myelin', 'myelin-client'], libraries = [] } = options
  const directory = mkdtempSync(join(tmpdir(), 'myelin-application-'))
  const modules = join(directory, 'node_modules')
  const link = (target: string, name: string) => {
    mkdirSync(dirname(join(modules, name)), { recursive: true })
    symlinkSync(target, join(modules, name))
  }
  const linked = ['@types/node', ...libraries]
  for (const name of packages) {
    const cwd = join(modules, name)
    mkdirSync(cwd, { recursive: true })
    execFileSync('tar', ['-xzf', await packed(name), '--strip-components=1'], { cwd })
    const { dependencies, optionalDependencies, bin = {} } = readManifest(cwd)
    linked.push(...Object.keys({ ...dependencies, ...optionalDependencies }))
    for (const [command, file] of Object.entries<string>(bin)) link(join(cwd, file), `.bin/${command}`)
  }
  for (const name of new Set(linked)) link(join(repository, 'node_modules', name), name)
  link(join(repository, 'node_modules/typescript/bin/tsc'), '.bin/tsc')
  writeFileSync(join(directory, 'package.json'), '{ "type": "module" }')
  return directory
}
