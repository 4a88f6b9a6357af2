import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inheritedEnvironment } from '../../support/server-process.js'
import { shippedServer } from '../../support/shipped-server.js'

export interface ShellInput {
  /** The value of MYELIN_TOKEN. */
  readonly token: string
  /** What the operator types at a prompt. */
  readonly typed?: string
}

/** Returns a function that runs a command line at a terminal, with `myelin` on the path. `directory` becomes the working directory. */
export function operatorShell(directory: string) {
  writeFileSync(
    join(directory, 'myelin'),
    `#!/bin/sh\nexec '${process.execPath}' '${shippedServer()}' "$@"\n`,
    { mode: 0o755 }
  )
  return async (line: string, { token, typed }: ShellInput) => {
    const child = spawn('script', ['--quiet', '--return', '--command', line, '/dev/null'], {
      cwd: directory,
      env: {
        ...inheritedEnvironment,
        SHELL: '/bin/sh',
        PATH: `${directory}:${process.env.PATH}`,
        MYELIN_TOKEN: token
      }
    })
    let output = ''
    child.stdout.on('data', chunk => {
      output += chunk
      if (/to confirm.*: $/.test(output)) child.stdin.write(`${typed ?? ''}\n`)
    })
    const [exitCode] = (await once(child, 'close')) as [number]
    return { exitCode, output: output.replaceAll('\r', '') }
  }
}
