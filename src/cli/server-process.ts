import { constants } from 'node:os'
import { setFlagsFromString } from 'node:v8'
import { escapeControls, type Kernel } from '../kernel/index.js'
import { Interruption } from './cli-command.js'
import { hasNodeOption } from './heap-limits.js'

/** A shutdown request, triggered by a signal. */
export interface StopRequest {
  readonly signal: AbortSignal
  /** Resolves with the name of the signal. */
  readonly requested: Promise<NodeJS.Signals>
}

/** Installs signal handlers. The first SIGTERM or SIGINT requests a graceful shutdown, and a second one exits immediately. */
export function listenForStop(onSecond: (exitCode: number) => void = process.exit): StopRequest {
  const controller = new AbortController()
  const requested = new Promise<NodeJS.Signals>(resolve => {
    const onSignal = (name: NodeJS.Signals) => {
      if (controller.signal.aborted) onSecond(128 + constants.signals[name])
      controller.abort()
      resolve(name)
    }
    process.on('SIGTERM', onSignal)
    process.on('SIGINT', onSignal)
  })
  return { signal: controller.signal, requested }
}

/** Returns an implementation of `Terminal.interruption`. It handles no signal until it is first called. */
export function listenForInterruptions(): () => AbortSignal {
  let latest: AbortController | undefined
  const onSignal = (name: NodeJS.Signals) =>
    latest!.signal.aborted
      ? process.exit(128 + constants.signals[name])
      : latest!.abort(new Interruption(name))
  return () => {
    if (latest === undefined) process.on('SIGTERM', onSignal).on('SIGINT', onSignal)
    latest = new AbortController()
    return latest.signal
  }
}

/** Ends the process on a SIGTERM or SIGINT that nothing else handles. Linux does so by itself, except for a container's first process. */
export function exitOnUnhandledSignals(): void {
  for (const name of ['SIGTERM', 'SIGINT'] as const)
    process.on(name, () => {
      if (process.listenerCount(name) === 1) process.exit(128 + constants.signals[name])
    })
}

/** `EX_SOFTWARE` from sysexits.h. */
const UNEXPECTED_EXIT_CODE = 70

/**
 * Exits the process on an uncaught exception or unhandled rejection, because the process state is then unknown. Exiting is safe: it is
 * equivalent to a crash, and a crash loses no acknowledged data.
 */
export function exitOnUnexpectedErrors(kernel: Kernel): void {
  let isExiting = false
  process.on('uncaughtException', (error, origin) => {
    if (isExiting) return
    isExiting = true
    process.stderr.write(
      escapeControls(`${origin}: ${error instanceof Error ? error.stack : String(error)}\n`)
    )
    kernel.log.error({ error, origin }, 'exiting because of an unexpected error')
    void kernel.logging.close().finally(() => process.exit(UNEXPECTED_EXIT_CODE))
  })
}

/** Keeps Node's pool of small buffers at 8 KiB instead of 64. Whatever retains a small buffer pins its whole pool, and is not charged. */
export function limitBufferPool(): void {
  Buffer.poolSize = 8 * 1024
}

/**
 * Makes V8 optimize hot code five times as early. By default, much of the path of a call waits for tens of thousands of calls, which takes
 * an application that makes one at a time a long while. Call it after startup, whose code is not worth optimizing.
 */
export function optimizeEarly(): void {
  if (!hasNodeOption(/invocation.count.for.turbofan/))
    setFlagsFromString('--invocation-count-for-turbofan=600')
}

/** The permission bits for users other than the owner and the group. */
export const OTHERS = 0o007

/**
 * Denies other users access to every file that this process creates. Uses the umask, because that also covers files created by native
 * libraries. Group permissions are left as the operator set them, for backups and shared volumes.
 */
export function restrictFilePermissions(): void {
  process.umask(process.umask(OTHERS) | OTHERS)
}
