import type { NodeHooks } from '../node/hooks.js'
import type { Storage } from '../node/node-config.js'
import type { Fault } from '../world/faults.js'
import type { Profile } from '../world/profiles.js'

/** A bug injected between the production code and one of its ports. The simulator must catch it. */
export interface Mutant {
  readonly name: string
  readonly description: string
  readonly storage: Storage
  readonly profile: Profile
  /** The fault class without which this bug cannot show. */
  readonly requiredFault?: Fault
  hooks(): NodeHooks
}
