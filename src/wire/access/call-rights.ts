import { ServerError } from '../server-error.js'
import type { AccessGate, Identity } from './access-gate.js'
import type { Operation } from './operation.js'

/** The rights of a caller in the contexts that the messages of its call name. */
export class CallRights {
  constructor(
    private readonly gate: Pick<AccessGate, 'may' | 'check' | 'hold' | 'rolesOf'>,
    readonly identity: Identity,
    private readonly operation: Operation
  ) {}

  /** False for a stranger, and for everybody while access control is off. It says nothing about what the caller may do. */
  get isIdentified(): boolean {
    return this.identity !== ANONYMOUS
  }

  /** `ROLE@context`, only to show them: `may` and `check` decide. */
  get roles(): readonly string[] {
    return this.gate.rolesOf?.(this.identity) ?? this.identity.roles ?? []
  }

  /** Whether the caller may do the operation of its call, or another one, in this context; undefined: in any one. */
  may(context: string | undefined, operation = this.operation): boolean {
    return this.gate.may(this.identity, operation, context)
  }

  /** Throws AXONIQ-1001 if the caller lacks the right in this context; undefined: in every context. */
  check(context: string | undefined): void {
    this.gate.check(this.identity, this.operation, context)
  }

  /** Whether a list shows the context to this caller. */
  sees(context: string): boolean {
    return this.gate.may(this.identity, 'AUTHENTICATED', context)
  }

  /** Calls `refuse` when the caller loses the right in this context. Call the returned function when the call is over. */
  hold(context: string | undefined, refuse: (error: ServerError) => void): () => void {
    return this.gate.hold({ identity: this.identity, operation: this.operation, context, refuse })
  }
}

const ANONYMOUS: Identity = { id: 'anonymous', name: '<anonymous>' }
const holdNothing = () => () => {}

/** The rights of every caller while access control is off. */
export const ALL_RIGHTS = new CallRights(
  { may: () => true, check: () => {}, hold: holdNothing },
  ANONYMOUS,
  'OPEN'
)

/** The rights of a caller who is not identified while access control is on. */
export const NO_RIGHTS = new CallRights(
  {
    may: () => false,
    check: () => {
      throw new ServerError('AXONIQ-1001', 'The caller is not identified, so it has no rights in any context')
    },
    hold: holdNothing
  },
  ANONYMOUS,
  'OPEN'
)

/** The rights of a caller who is not identified. `gate` is undefined while access control is off. */
export function anonymousRights(gate: AccessGate | undefined): CallRights {
  return gate === undefined ? ALL_RIGHTS : NO_RIGHTS
}

export interface CheckedCall {
  readonly operation: Operation
  /** Context of the call. Undefined: its messages name the contexts, and the service checks each. */
  readonly context: string | undefined
}
