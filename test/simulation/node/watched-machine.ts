import type { CommittedEntry, StateMachine, StateTransfer } from '../../../src/consensus/ports.js'
import { readEventFrames } from '../../../src/eventstore/features/aggregates/aggregate-state.js'
import { decodeConditionalAppendEvents } from '../../../src/eventstore/features/dcb/dcb-entries.js'
import { iterateEvents } from '../../../src/storage/index.js'
import type { SimulatedGroup } from './simulated-group.js'
import { NEWEST_VERSION, type SimulatedProcess } from './simulated-process.js'

interface Appended {
  readonly firstToken: number
  readonly count: number
}

/** Wraps the event store's state machine so that the observer sees the applied entries. */
export function watched(
  machine: StateMachine,
  process: SimulatedProcess,
  group: SimulatedGroup
): StateMachine {
  const { transfer } = machine
  let featureVersion = 1
  return {
    featureVersionMax: process.version,
    useFeatureVersion: version => {
      featureVersion = version
    },
    prepare: data => machine.prepare(data),
    apply: entry => {
      const result = machine.apply(entry)
      process.world.guard(() => sawApply(process, group, { entry, result, featureVersion }))
      return result
    },
    endBatch: () => machine.endBatch(),
    stateDigest: () => machine.stateDigest!(),
    ...(transfer === undefined ? {} : { transfer: watchedTransfer(transfer, process, group) })
  }
}

function sawApply(
  process: SimulatedProcess,
  group: SimulatedGroup,
  { entry, result, featureVersion }: { entry: CommittedEntry; result: unknown; featureVersion: number }
): void {
  const appended = isAppended(result) ? result : undefined
  // The digest covers only the number of events and the feature version. The events themselves are checked by their tokens.
  const digest =
    appended === undefined
      ? undefined
      : (appended.firstToken + appended.count) * NEWEST_VERSION + featureVersion
  const isFirst = group.observer.applied.appliedByMachine(process.id, entry, digest)
  if (!isFirst) return
  const isDcb = process.world.nodeConfig.storage === 'dcb'
  if (isDcb) group.tagged.applied(entry.data, appended !== undefined)
  const events =
    appended === undefined
      ? []
      : [
          ...iterateEvents(
            isDcb ? decodeConditionalAppendEvents(entry.data).frames : readEventFrames(entry.data)
          )
        ]
  process.world.applied(
    group,
    events.map(event => group.reader.read(event))
  )
}

function isAppended(result: unknown): result is Appended {
  return typeof result === 'object' && result !== null && 'firstToken' in result
}

function watchedTransfer(
  transfer: StateTransfer,
  process: SimulatedProcess,
  group: SimulatedGroup
): StateTransfer {
  return {
    openSource: atLeast => transfer.openSource(atLeast),
    openSink: async () => {
      const sink = await transfer.openSink()
      return {
        begin: manifest => sink.begin(manifest),
        write: chunk => sink.write(chunk),
        abort: () => sink.abort(),
        commit: async position => {
          await sink.commit(position)
          process.world.installed()
          const conf = position.membership!.conf
          process.world.guard(() =>
            group.observer.applied.loaded(process.id, { index: position.index, conf, digest: undefined })
          )
        }
      }
    }
  }
}
