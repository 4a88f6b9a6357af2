import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { git, repository, repositoryFiles } from '../support/repository.js'
import { affectedBy } from './affected.js'

/**
 * Returns the files that have changed since this branch left `base`, committed or not, and the modules that they can affect. Needs a
 * current build.
 */
export function findAffected(base: string): { changed: string[]; affected: Set<string> } {
  const changed = [
    ...git('diff', '-z', '--name-only', '--no-renames', '--merge-base', base, '--'),
    ...git('ls-files', '-z', '--others', '--exclude-standard')
  ]
  const compiled = repositoryFiles()
    .filter(file => file.endsWith('.ts') && existsSync(compiledPath(file)))
    .map(file => [file, readFileSync(compiledPath(file), 'utf8')] as const)
  return { changed, affected: affectedBy(changed, new Map(compiled)) }
}

/** Returns the absolute path of a source file's JavaScript. */
export function compiledPath(source: string): string {
  return join(repository, 'dist', source.replace(/\.ts$/, '.js'))
}
