import { succeed } from './client-checks.js'

/**
 * Compiles a Go program into `directory`. `name` is a package with a version, or `.` for the module in `cwd`. Optimization and debugging
 * information would take longer to generate than the tests take to run.
 */
export function installGoProgram(name: string, directory: string, cwd = directory): Promise<void> {
  const command = [
    'go',
    'install',
    '-gcflags=all=-N -l -dwarf=false',
    '-ldflags=-s -w',
    '-buildvcs=false',
    name
  ]
  const env = { GOBIN: directory, CGO_ENABLED: '0', GOGC: '400' }
  return succeed(command, { cwd, env, deadlineMs: 400_000 })
}
