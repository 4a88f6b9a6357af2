import {
  CrashingKeyValueStore,
  FaultyFileSystem,
  type SeededRandom
} from '../../../../src/storage/testing.js'

export const EVENTS_DIRECTORY = '/events'
export const JOURNAL_DIRECTORY = '/journal'
export const STATE_DIRECTORY = '/state'

const SEED_MAX = 2 ** 31

/** The volumes of one machine. */
export class Disks {
  constructor(
    private readonly random: SeededRandom,
    /** The volume for event files and the event store's other files. */
    readonly events = new FaultyFileSystem({ seed: random.below(SEED_MAX) }),
    /** The volume for the journal and the files next to the state store. */
    readonly control = new FaultyFileSystem({ seed: random.below(SEED_MAX) }),
    readonly store = new CrashingKeyValueStore()
  ) {}

  get volumes(): readonly FaultyFileSystem[] {
    return [this.events, this.control]
  }

  endProcess(): void {
    for (const volume of this.volumes) volume.endProcess()
  }

  losePower(): void {
    for (const volume of this.volumes) volume.crash()
    this.store.crash(this.random)
  }

  /** Returns a copy of everything that was written, whether or not it was fsynced. */
  copy(): Disks {
    const copy = new Disks(this.random, undefined, undefined, this.store.copy())
    for (const [path, file] of this.events.files) copy.events.put(path, file.content)
    for (const [path, file] of this.control.files) copy.control.put(path, file.content)
    return copy
  }

  withoutJournal(): Disks {
    const copy = this.copy()
    for (const path of copy.control.paths)
      if (path.startsWith(JOURNAL_DIRECTORY)) copy.control.put(path, undefined)
    return copy
  }

  withEventsOnly(): Disks {
    return new Disks(this.random, this.events)
  }
}
