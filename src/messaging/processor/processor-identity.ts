/** Identifies an event processor by its context, name and token store. */
export interface ProcessorIdentity {
  readonly context: string
  readonly name: string
  /** Empty if the event processor has no token store. */
  readonly tokenStoreIdentifier: string
}

export function isSameProcessor(one: ProcessorIdentity, other: ProcessorIdentity): boolean {
  return (
    one.context === other.context &&
    one.name === other.name &&
    one.tokenStoreIdentifier === other.tokenStoreIdentifier
  )
}

/** Returns a string that is equal for two identities exactly if `isSameProcessor` holds. */
export function processorKey({ context, name, tokenStoreIdentifier }: ProcessorIdentity): string {
  return JSON.stringify([context, name, tokenStoreIdentifier])
}

/** Returns whether a `processorKey` belongs to a context. */
export function isKeyIn(context: string, key: string): boolean {
  return key.startsWith(`[${JSON.stringify(context)},`)
}

/** Returns whether the instances of a processor are known to share their positions. A token store need not have an identifier. */
export function isSharedStore({
  tokenStoreIdentifier
}: Pick<ProcessorIdentity, 'tokenStoreIdentifier'>): boolean {
  return tokenStoreIdentifier !== '' && tokenStoreIdentifier !== '--unknown--'
}
