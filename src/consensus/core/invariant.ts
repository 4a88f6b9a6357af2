/** Thrown when a Raft invariant is violated. The group must stop on this node and leave its data untouched. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError'
}

/** Throws `InvariantError` unless the condition holds. Pass a function to build the message lazily. */
export function invariant(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantError(typeof message === 'string' ? message : message())
}
