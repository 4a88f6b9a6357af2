import { type EventStore, streamFeature } from '../../../src/eventstore/index.js'
import { type HealthCheck, healthOf, type Problem } from '../../../src/kernel/index.js'

/** Creates the `persistentStreams` component of /actuator/health, which is WARN while a stream of a local replica is in error. */
export function streamHealth(eventStore: EventStore): HealthCheck {
  return {
    name: 'persistentStreams',
    check: () => {
      const problems = eventStore.stores().flatMap(store =>
        store
          .feature(streamFeature)
          .failing()
          .map(
            ({ id, segment, error }): Problem => ({
              kind: 'streamFailing',
              severity: 'degraded',
              context: store.name,
              isClusterWide: true,
              title: `A persistent stream of ${store.name} is in error: ${id}`,
              meaning: `Its projections may be out of date. The client of segment ${segment} reports: ${error}`,
              remedy: 'Fix the cause in the application, or reset the stream on the dashboard'
            })
          )
      )
      return healthOf(problems, { inError: problems.length })
    }
  }
}
