import { randomInt } from 'node:crypto'
import {
  Clock,
  contribute,
  definePlugin,
  Fatal,
  gauge,
  histogram,
  Logger,
  MetricsSource,
  provide,
  readProduct,
  reasonOf,
  Settings,
  yieldToEventLoop
} from '../../src/kernel/index.js'
import {
  FileSystem,
  Journal,
  type JournalOptions,
  LogStorage,
  NodeFileSystem,
  resolveJournalDirectory
} from '../../src/storage/index.js'
import { type DataLocation, recordRelease, rejectOutdatedData } from './data-release.js'
import { DirectoryLock } from './directory-lock.js'

const IDENTITY_MAX = 2 ** 32 - 1

/** Provides the on-disk journal, and the file system that all storage uses. */
export default definePlugin({
  name: 'journal',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(FileSystem, Logger, pluginLog => {
      const log = pluginLog.child({ logger: 'io.axoniq.axonserver.localstorage' })
      return new NodeFileSystem(path =>
        log.warn(
          { path },
          'file system cannot fsync directories; if the machine that hosts the disk loses power, recently created files and the events in them may be lost'
        )
      )
    }),
    provide(
      LogStorage,
      { fs: FileSystem, settings: Settings, clock: Clock, log: Logger, fatal: Fatal },
      ({ fs, settings, clock, log, fatal }) =>
        new Journal({
          fs,
          directory: resolveJournalDirectory(settings),
          log: log.child({ logger: 'io.axoniq.axonserver.localstorage.journal' }),
          fileBytes: settings.number('myelin.journal.segment-size'),
          batchBytesMax: settings.number('myelin.journal.batch-bytes-max'),
          queueBytesMax: settings.number('myelin.journal.queue-bytes-max'),
          reserveBytes: settings.number('myelin.journal.reserve-size'),
          newIdentity: () => randomInt(1, IDENTITY_MAX),
          ...quickSync(settings.number('myelin.journal.quick-sync-limit'), clock),
          onFatal: error =>
            fatal.end(
              'failed to write the journal; exiting to avoid acknowledging data that is not durable',
              error
            )
        })
    ),
    provide(
      DirectoryLock,
      { settings: Settings, clock: Clock, log: Logger, fatal: Fatal },
      ({ settings, clock, log, fatal }) =>
        new DirectoryLock(resolveJournalDirectory(settings), {
          clock,
          log,
          onLost: error =>
            fatal.end(
              'lost the lock on the journal directory; exiting so that two processes never write to it',
              error
            )
        })
    ),
    contribute(MetricsSource, LogStorage, journalMetrics)
  ],
  inject: { lock: DirectoryLock, fs: FileSystem, settings: Settings, log: Logger },
  async start({ lock, fs, settings, log }) {
    const data = dataLocation(fs, settings)
    // Check first, because acquiring the lock replaces the lock file of a killed node.
    await rejectOutdatedData(data)
    await lock.acquire()
    // A full disk must not prevent startup.
    await recordRelease(data, readProduct().version).catch((error: unknown) =>
      log.debug({ reason: reasonOf(error) }, 'failed to record the release in the data directory')
    )
  },
  stop: ({ lock }) => lock.release()
})

function dataLocation(fs: FileSystem, settings: Settings): DataLocation {
  return {
    fs,
    control: settings.string('axoniq.axonserver.controldb-path')!,
    journal: resolveJournalDirectory(settings)
  }
}

function quickSync(limitMs: number, clock: Clock): Pick<JournalOptions, 'quickSync'> {
  if (limitMs === 0) return {}
  const afterSends = () => yieldToEventLoop(clock)
  return { quickSync: { limitMs, now: () => clock.monotonicMs(), afterSends } }
}

function journalMetrics(storage: LogStorage): MetricsSource {
  return {
    *measurements() {
      const { stats } = storage
      if (stats.syncDurations !== undefined)
        yield histogram(
          'myelin.journal.fsync.duration',
          'Latency of the fsyncs of the journal',
          stats.syncDurations
        )
      const size = 'Size of the journal files, excluding spare files and the reserve file'
      yield gauge('myelin.journal.size', size, stats.fileBytes ?? 0, {}, 'bytes')
    }
  }
}
