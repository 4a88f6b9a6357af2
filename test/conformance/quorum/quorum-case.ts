import type { MemberId } from '../../../src/consensus/core/types.js'
import { type Arguments, toInteger } from '../script/arguments.js'
import { ScriptError } from '../script/script-error.js'

export interface QuorumCase {
  readonly incoming: ReadonlySet<MemberId>
  /** Undefined if the configuration is not joint. */
  readonly outgoing: ReadonlySet<MemberId> | undefined
  /** The incoming and outgoing voters without duplicates, in the order in which values are assigned to them. */
  readonly ids: readonly MemberId[]
  readonly indexes: readonly string[]
  readonly votes: readonly string[]
}

export function readQuorumCase(args: Arguments): QuorumCase {
  args.allow('cfg', 'cfgj', 'idx', 'votes')
  const incoming = new Set(args.ids('cfg'))
  const isJoint = args.values('cfgj').length > 0
  const outgoing = isJoint ? readOutgoing(args) : undefined
  return {
    incoming,
    outgoing,
    ids: [...new Set([...incoming, ...(outgoing ?? [])])],
    indexes: args.list('idx').map(checkIndex),
    votes: args.list('votes').map(checkVote)
  }
}

function readOutgoing(args: Arguments): ReadonlySet<MemberId> {
  const cfgj = args.values('cfgj')
  if (!cfgj.includes('zero')) return new Set(args.ids('cfgj'))
  if (cfgj.length > 1) throw new ScriptError("cannot mix 'zero' into a configuration")
  return new Set()
}

function checkIndex(value: string): string {
  if (value !== '_' && toInteger(value) === 0) throw new ScriptError('cannot use 0 as idx')
  return value
}

function checkVote(value: string): string {
  if (!['y', 'n', '_'].includes(value)) throw new ScriptError(`unknown vote: ${value}`)
  return value
}
