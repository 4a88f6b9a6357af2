import { type ChildProcess, spawn } from 'node:child_process'
import type { Socket } from 'node:net'

/**
 * Kills the process group of a detached child when this process exits. Exit handlers do not run after SIGKILL, so a shell waits for EOF on
 * a pipe instead.
 */
export function killOnExit(child: ChildProcess): void {
  if (child.pid === undefined || process.platform === 'win32') return
  const guard = spawn('/bin/sh', ['-c', `read dismissed || kill -s KILL -- -${child.pid}`], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true
  })
  const pipe = guard.stdin as Socket
  guard.unref()
  pipe.unref()
  // A guard that has already exited does not need to be dismissed.
  pipe.on('error', () => {})
  child.once('exit', () => pipe.end('\n'))
}
