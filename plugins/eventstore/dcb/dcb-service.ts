import type { EventStore } from '../../../src/eventstore/index.js'
import type { GrpcService } from '../../../src/wire/grpc/index.js'
import type { EventServiceOptions } from '../service-options.js'
import { dcbEventMethods } from './dcb-event-service.js'
import { dcbSnapshotMethods } from './dcb-snapshot-service.js'

/** The services of dcb.proto, except its scheduler (`scheduler-service.ts`). */
export function dcbService(eventStore: EventStore, options: EventServiceOptions): GrpcService {
  return {
    methods: [...dcbEventMethods(eventStore, options), ...dcbSnapshotMethods(eventStore, options)],
    drain: () => eventStore.endStreams()
  }
}
