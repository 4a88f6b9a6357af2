import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { killOnExit } from '../../test/support/process-guard.js'
import { quantile, type Sample } from '../measuring/rounds.js'
import { CpuMeter } from '../measuring/usage.js'
import type { Myelin } from './myelin.js'
import type { Postgres } from './postgresql.js'

/** Unlike the options of the tests, these leave the optimizing compiler on. */
const JAVA_OPTIONS = [
  '-Xms1g',
  '-Xmx1g',
  '--enable-native-access=ALL-UNNAMED',
  '--sun-misc-unsafe-memory-access=allow',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=error',
  '-Dorg.jboss.logging.provider=slf4j',
  '-Ddisable-axoniq-console-message=true',
  '-Daxoniq.update-checker.disabled=true'
]

export interface Commands {
  /** The number of threads that each send one command at a time, at most 32. */
  readonly callers: number
  /** Whether the only caller also waits until the projection has committed the event of each command. */
  readonly awaitsProjection?: boolean
}

type Request = (Commands & ({ seconds: number } | { commands: number })) | { rebuild: true }

export interface AxonApplication {
  /** Resolves once the projection has caught up and has been checked. CPU times are per event. */
  measure(request: Request): Promise<Sample>
  stop(): Promise<void>
}

/**
 * Starts the application in bench/axon with these system properties. Its projection and tokens are in `database`, and so are its events
 * unless there is a `myelin`.
 */
export function startAxonApplication(
  classPath: string,
  database: Postgres,
  myelin?: Myelin,
  properties: Readonly<Record<string, string>> = {}
): AxonApplication {
  const address = myelin && { 'axon.axonserver.servers': myelin.server().address }
  const options = Object.entries({ ...address, ...properties }).map(([name, value]) => `-D${name}=${value}`)
  const args = [...JAVA_OPTIONS, ...options, '-cp', classPath, 'myelin.bench.Main', database.jdbcUrl]
  const child = spawn('java', args, {
    detached: true,
    stdio: ['pipe', 'pipe', 'inherit']
  })
  killOnExit(child)
  const exited = once(child, 'exit')
  const answers = createInterface(child.stdout)[Symbol.asyncIterator]()
  // `measure` reports that the application has exited.
  child.stdin.on('error', () => {})
  return {
    async measure(request) {
      const servers = new CpuMeter([...database.pids, ...(myelin?.pids ?? [])])
      const application = new CpuMeter([child.pid!])
      child.stdin.write(`${JSON.stringify(request)}\n`)
      const { done, value } = await answers.next()
      if (done) throw new Error('the Axon Framework application has exited; see its output above')
      const { events, elapsedMs, latenciesMs } = JSON.parse(value) as {
        events: number
        elapsedMs: number
        latenciesMs: number[]
      }
      return {
        perSecond: (1000 * events) / elapsedMs,
        ...('rebuild' in request
          ? { elapsedMs }
          : { p50Ms: quantile(latenciesMs, 0.5), p99Ms: quantile(latenciesMs, 0.99) }),
        cpuMicros: servers.read().all / events,
        clientMicros: application.read().all / events
      }
    },
    async stop() {
      child.kill('SIGKILL')
      await exited
    }
  }
}
