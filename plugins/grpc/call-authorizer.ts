import type { Logger } from '../../src/kernel/index.js'
import {
  type CallHost,
  type ContextGate,
  contextRefusal,
  type ServerCall,
  type ServerCallBase
} from '../../src/wire/grpc/index.js'
import {
  type AccessGate,
  anonymousRights,
  CallRights,
  clientOf,
  type Identity,
  ownerOf,
  ServerError
} from '../../src/wire/index.js'
import type { CallerRegistry } from './caller-registry.js'

const DOUBTS = {
  missing: 'This node belongs to no cluster: run "myelin init-cluster" or "myelin register-node"',
  stale: 'This node may lag behind the leader of _admin'
}

/** Authorizes the calls of clients and plugins, checks their contexts, and charges their memory to the caller. */
export class CallAuthorizer implements CallHost {
  constructor(
    readonly log: Logger,
    private readonly callers: Pick<CallerRegistry, 'certificateOf' | 'markAuthenticated'>,
    private readonly gate?: ContextGate,
    /** Undefined if access control is disabled, in which case every client may make every call. */
    private readonly access?: AccessGate
  ) {}

  authorize(call: ServerCallBase): Promise<void> | void {
    const identity = this.#identify(call)
    if (!(identity instanceof Promise)) return this.#check(call, identity)
    return identity.then(identified => {
      if (!call.isEnded) this.#check(call, identified)
    })
  }

  /** Says so if a token or a context may be unknown only to this node. The code remains the one that Axon's clients expect. */
  explain({ path }: ServerCall, error: unknown): unknown {
    if (!(error instanceof ServerError && ['AXONIQ-1001', 'AXONIQ-1302'].includes(error.code))) return error
    const state = this.gate?.metadataState?.() ?? 'current'
    // Once a client has connected, a denial is almost always a missing role, which should not look like an outage.
    if (state === 'current' || (state === 'stale' && !path.includes('.PlatformService/'))) return error
    // `myelin-client` recognizes the last sentence.
    const message = `${error.message.replace(/\.$/, '')}. ${DOUBTS[state]}. Another node may accept the call.`
    return new ServerError(error.code, message, error.status === undefined ? {} : { status: error.status })
  }

  /** Authenticates the caller. Returns undefined if access control is disabled, the method is open to everyone, or the call is local. */
  #identify({ method, transport }: ServerCallBase): Identity | Promise<Identity> | undefined {
    const { access, callers } = this
    if (access === undefined || method.operation === 'OPEN' || transport.rights !== undefined)
      return undefined
    const { metadata, peer } = transport
    return access.identify({
      token: metadata.get('axoniq-access-token') ?? metadata.get('access-token'),
      authorization: metadata.get('authorization'),
      certificate: callers.certificateOf(peer),
      from: peer.slice(0, peer.lastIndexOf(':'))
    })
  }

  #check(call: ServerCallBase, identity: Identity | undefined): void {
    const { method, peer } = call
    const { operation = 'AUTHENTICATED' } = method
    const context = method.anyContext ? undefined : call.context
    const local = call.transport.rights
    if (identity !== undefined) grant(call, new CallRights(this.access!, identity, operation), context)
    else if (local !== undefined && operation !== 'OPEN') grant(call, local.forOperation(operation), context)
    else call.rights = anonymousRights(this.access)
    const refusal = contextRefusal(method, call.context, this.gate)
    if (refusal !== undefined) throw refusal
    if (operation === 'OPEN') return
    const owner = ownerOf(context, call.rights, peer)
    if (local === undefined) this.callers.markAuthenticated(owner)
    const client = clientOf(peer, method)
    call.memory.transfer(client === peer ? owner : { ...owner, client })
  }
}

function grant(call: ServerCallBase, rights: CallRights, context: string | undefined): void {
  // Set first, so that the audit log names a caller who is refused.
  call.rights = rights
  rights.check(context)
  call.watchRights(context)
}
