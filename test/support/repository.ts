import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The root directory of the repository. It has to be searched for, because compiled tests run from under `dist`. */
export const repository =
  findRepository(dirname(fileURLToPath(import.meta.url))) ?? findRepository(process.cwd())!

/** Lists the files that Git tracks or would track, relative to the repository's root. */
export function repositoryFiles(): string[] {
  const files = git('ls-files', '-z', '--cached', '--others', '--exclude-standard')
  return files.filter(file => existsSync(join(repository, file)))
}

/** Runs a Git command that lists paths with `-z`, and returns them. */
export function git(...args: string[]): string[] {
  // By default, Git rejects a clone owned by another user, such as one mounted into a container.
  const output = execFileSync('git', ['-c', 'safe.directory=*', ...args], { cwd: repository })
  return output
    .toString()
    .split('\0')
    .filter(path => path !== '')
}

function findRepository(start: string): string | undefined {
  for (let directory = start; ; directory = dirname(directory)) {
    const file = join(directory, 'package.json')
    if (existsSync(file) && (JSON.parse(readFileSync(file, 'utf8')) as { name?: string }).name === 'myelin')
      return directory
    if (dirname(directory) === directory) return undefined
  }
}
