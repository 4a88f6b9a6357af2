import { join } from 'node:path'
import { succeed } from './client-checks.js'
import { buildOnce } from './fixture-build.js'
import { repository } from './repository.js'

/** The directory of the Python test programs. */
export const pythonPrograms = join(repository, 'test', 'compat', 'python')

/** Installs the Python clients in a virtual environment, and resolves with the path of its interpreter. */
export function pythonWithClients(): Promise<string> {
  return pythonFor(pythonPrograms)
}

/** Installs the `requirements.txt` of a directory in a virtual environment, and resolves with the path of its interpreter. */
export async function pythonFor(programs: string): Promise<string> {
  const directory = join(programs, 'target')
  const python = join(directory, 'bin', 'python')
  const requirements = join(programs, 'requirements.txt')
  const deadlineMs = 180_000
  const build = async () => {
    await succeed(['python3', '-m', 'venv', '--clear', directory], { deadlineMs })
    await succeed([python, '-m', 'pip', 'install', '-q', '--no-compile', '-r', requirements], { deadlineMs })
  }
  await buildOnce({ directory, sources: programs, build })
  return python
}
