import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The root directory of the repository. It has to be searched for, because compiled tests run from under `dist`. */
export const repository =
  findRepository(dirname(fileURLToPath(import.meta.url))) ?? findRepository(process.cwd())!

/** Lists the files that Git tracks or would track, relative to the repository's root. */
export function repositoryFiles(): string[] {
  // By default, Git rejects a clone owned by another user, such as one mounted into a container.
  const args = ['-c', 'safe.directory=*', 'ls-files', '-z', '--cached', '--others', '--exclude-standard']
  return execFileSync('git', args, { cwd: repository })
    .toString()
    .split('\0')
    .filter(file => file !== '' && existsSync(join(repository, file)))
}

function findRepository(start: string): string | undefined {
  for (let directory = start; ; directory = dirname(directory)) {
    const file = join(directory, 'package.json')
    if (existsSync(file) && (JSON.parse(readFileSync(file, 'utf8')) as { name?: string }).name === 'myelin')
      return directory
    if (dirname(directory) === directory) return undefined
  }
}
