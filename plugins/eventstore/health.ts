import {
  type EventStore,
  scheduleFeature,
  snapshotFeature,
  switchOverFeature
} from '../../src/eventstore/index.js'
import { type HealthCheck, healthOf, type Problem } from '../../src/kernel/index.js'
import { SchedulerMode } from '../../src/wire/generated/schedules.js'

/** Creates the `localEventStore` component of /actuator/health. */
export function eventStoreHealth(eventStore: EventStore): HealthCheck {
  return {
    name: 'localEventStore',
    check: () => {
      const details: Record<string, unknown> = {}
      const corruptions = new Map(eventStore.corruptContexts)
      for (const store of eventStore.stores()) {
        details[`${store.name}.lastEvent`] = store.lastToken()
        details[`${store.name}.lastSnapshot`] = store.feature(snapshotFeature).count - 1
        details[`${store.name}.waitingEventTransactions`] = store.stats.appends.active
        details[`${store.name}.waitingSnapshotTransactions`] = store.stats.snapshotAppends.active
        const ahead = store.outOfRangeReaders.list()
        if (ahead.length > 0) details[`${store.name}.readersBeyondEnd`] = ahead
        if (store.corruption !== undefined) corruptions.set(store.name, store.corruption)
      }
      for (const [name, reason] of corruptions) details[`${name}.damage`] = reason
      const failed = eventStore.unavailable.list('failed')
      for (const [name, reason] of failed) details[`${name}.storageFailure`] = reason
      if (eventStore.lowDiskSpaceReason !== undefined) details.writesRefused = eventStore.lowDiskSpaceReason
      const problems = [...corruptions, ...failed].map(([name, reason]) => unhealthyReplica(name, reason))
      const { lowDiskSpaceReason } = eventStore
      if (lowDiskSpaceReason !== undefined) problems.push(rejectedWrites(lowDiskSpaceReason))
      for (const store of eventStore.stores()) {
        const { mode, isDisarmedCopy } = store.feature(scheduleFeature)
        if (isDisarmedCopy)
          problems.push(disarmedCopy(store.name, store.feature(switchOverFeature).isChangingName))
        else if (mode === SchedulerMode.DISARMED) problems.push(disarmedSchedules(store.name))
      }
      return healthOf(problems, details)
    }
  }
}

function unhealthyReplica(context: string, reason: string): Problem {
  return {
    kind: 'replicaUnhealthy',
    severity: 'degraded',
    context,
    symptomOf: {},
    title: `The event store of ${context} has failed or is corrupt`,
    meaning: reason,
    remedy: "Check the node's disk, and see docs/how-to/repair-corruption.md. To verify the files",
    command: ['scrub', '-c', context]
  }
}

function disarmedSchedules(context: string): Problem {
  return {
    kind: 'schedulesDisarmed',
    severity: 'degraded',
    context,
    isClusterWide: true,
    title: `The scheduled events of context ${context} are disarmed`,
    meaning: 'None is published, and applications cannot schedule or cancel any',
    remedy:
      'If an import disarmed them, finish it with --switch-over. If no other context publishes these events, arm them',
    command: ['schedules', 'arm', '-c', context],
    isCommandOptional: true
  }
}

function disarmedCopy(context: string, isChangingName: boolean): Problem {
  return {
    kind: 'copyDisarmed',
    severity: 'degraded',
    context,
    isClusterWide: true,
    title: `Context ${context} is a disarmed copy`,
    meaning: 'It publishes no scheduled events, and its plugins, such as a webhook, send nothing',
    // An operator who looks during a switch-over must not be told to delete the context that the applications use.
    remedy: isChangingName
      ? 'A switch-over arms it when it finishes. If none is running, and no other context does its work, arm it'
      : 'Delete it when you no longer need it, or switch over to it; see docs/how-to/recover-to-a-point-in-time.md. If no other context does its work, arm it',
    command: ['arm-context', '-c', context],
    isCommandOptional: true
  }
}

function rejectedWrites(reason: string): Problem {
  return {
    kind: 'diskSpaceLow',
    severity: 'degraded',
    symptomOf: {},
    title: 'Appends are rejected for lack of disk space',
    meaning: reason,
    remedy: 'Free up space, or enlarge the volume'
  }
}
