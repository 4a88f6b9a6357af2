import { randomInt } from 'node:crypto'
import {
  Clock,
  definePlugin,
  Fatal,
  Logger,
  type Measurement,
  MetricsSource,
  type Services,
  yieldToEventLoop
} from '../../src/kernel/index.js'
import {
  FileSystem,
  Journal,
  type JournalOptions,
  journalDirectory,
  LogStorage,
  NodeFileSystem
} from '../../src/storage/index.js'
import { DirectoryLock } from './directory-lock.js'

const IDENTITY_MAX = 2 ** 32 - 1

/** Provides the on-disk journal, and the file system that all storage uses. */
export default definePlugin({
  name: 'journal',
  version: '1.0.0',
  kernel: '*',
  provides: [LogStorage, FileSystem],
  requires: [Logger, Clock, Fatal],
  extends: [MetricsSource],
  register: ({ services, settings }) => {
    services.bind(FileSystem, bound => {
      const log = bound.get(Logger).child({ logger: 'io.axoniq.axonserver.localstorage' })
      return new NodeFileSystem(path =>
        log.warn(
          { path },
          'file system cannot fsync directories; if the machine that hosts the disk loses power, recently created files and the events in them may be lost'
        )
      )
    })
    services.bind(LogStorage, bound => {
      const log = bound.get(Logger).child({ logger: 'io.axoniq.axonserver.localstorage.journal' })
      return new Journal({
        fs: bound.get(FileSystem),
        directory: journalDirectory(settings),
        log,
        fileBytes: settings.number('myelin.journal.segment-size'),
        batchBytesMax: settings.number('myelin.journal.batch-bytes-max'),
        queueBytesMax: settings.number('myelin.journal.queue-bytes-max'),
        reserveBytes: settings.number('myelin.journal.reserve-size'),
        newIdentity: () => randomInt(1, IDENTITY_MAX),
        ...quickSync(settings.number('myelin.journal.quick-sync-limit'), bound.get(Clock)),
        onFatal: error =>
          bound
            .get(Fatal)
            .end(
              'failed to write the journal; exiting so that nothing is acknowledged without being durable',
              error
            )
      })
    })
    services.add(MetricsSource, bound => journalMetrics(bound))
  },
  start: async ({ services, settings, log }) => {
    const lock = new DirectoryLock(journalDirectory(settings), {
      clock: services.get(Clock),
      log,
      onLost: error =>
        services
          .get(Fatal)
          .end(
            'lost the lock on the journal directory; exiting so that two processes never write to it',
            error
          )
    })
    await lock.acquire()
    return lock
  },
  stop: (_context, lock) => lock.release()
})

function quickSync(limitMs: number, clock: Clock): Pick<JournalOptions, 'quickSync'> {
  if (limitMs === 0) return {}
  const afterSends = () => yieldToEventLoop(clock)
  return { quickSync: { limitMs, now: () => clock.monotonicMs(), afterSends } }
}

function journalMetrics(services: Services): MetricsSource {
  return {
    *measurements(): Iterable<Measurement> {
      const {
        batches,
        syncs,
        syncsInLoop = 0,
        writtenBytes,
        queuedBytes,
        liveBytes,
        fileBytes = 0,
        carriedBytes = 0
      } = services.get(LogStorage).stats
      yield {
        name: 'myelin.journal.batches',
        kind: 'counter',
        description: 'Batches appended to the journal',
        value: batches
      }
      yield {
        name: 'myelin.journal.syncs',
        kind: 'counter',
        description: 'Journal fsyncs',
        value: syncs
      }
      yield {
        name: 'myelin.journal.syncs.in-loop',
        kind: 'counter',
        description: 'Journal fsyncs that ran on the event loop instead of in the thread pool',
        value: syncsInLoop
      }
      yield {
        name: 'myelin.journal.written',
        kind: 'counter',
        unit: 'bytes',
        description: 'Bytes written to the journal',
        value: writtenBytes
      }
      yield {
        name: 'myelin.journal.queued',
        kind: 'gauge',
        unit: 'bytes',
        description: 'Bytes waiting to be written to the journal',
        value: queuedBytes
      }
      yield {
        name: 'myelin.journal.live',
        kind: 'gauge',
        unit: 'bytes',
        description: 'Bytes of journal records that are still needed',
        value: liveBytes
      }
      yield {
        name: 'myelin.journal.size',
        kind: 'gauge',
        unit: 'bytes',
        description: 'Size of the journal files, excluding spare files and the reserve',
        value: fileBytes
      }
      yield {
        name: 'myelin.journal.carried',
        kind: 'counter',
        unit: 'bytes',
        description: 'Bytes of live entries copied out of old journal files',
        value: carriedBytes
      }
    }
  }
}
