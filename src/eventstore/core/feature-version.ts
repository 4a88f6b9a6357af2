import { sleep } from '../../kernel/index.js'
import { GrpcStatus, ServerError } from '../../wire/index.js'
import type { ContextStore } from './context-store.js'

/** A new group agrees on its rules within a second or two. */
const WAIT_MS = 5000
const LOOK_MS = 50

/** Rejects with AXONIQ-2311 unless all members of the context's group know this version of the rules. `feature` begins the message. */
export async function requireFeatureVersion(
  store: ContextStore,
  version: number,
  feature: string
): Promise<void> {
  for (let waitedMs = 0; store.state.featureVersion < version; waitedMs += LOOK_MS) {
    if (waitedMs >= WAIT_MS)
      throw new ServerError(
        'AXONIQ-2311',
        `${feature} cannot be used in context ${store.name} yet: one of its nodes runs an older version of Myelin, or has not reported its version. Nothing was changed. Update and start all its nodes; "myelin cluster" lists them`,
        { status: GrpcStatus.FAILED_PRECONDITION }
      )
    await sleep(store.options.clock, LOOK_MS)
  }
}
