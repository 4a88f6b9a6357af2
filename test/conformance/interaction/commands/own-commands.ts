import { InvariantError } from '../../../../src/consensus/core/invariant.js'
import type { Arguments } from '../../script/arguments.js'
import { type Environment, staysLocal } from '../environment.js'
import type { InteractionNode } from '../interaction-node.js'
import { type Command, fallibleNodeCommand, nodeCommand, stepErrorText } from './command.js'

/** Commands that only Myelin's own scenarios use. */
export const OWN_COMMANDS: readonly (readonly [string, Command])[] = [
  ['cache-from', nodeCommand(cacheFrom)],
  ['log-state', showLogState],
  ['offer-snapshot', fallibleNodeCommand(offerSnapshot)],
  ['read-index', fallibleNodeCommand(readIndex)],
  ['report-snapshot', nodeCommand(reportSnapshot)],
  ['restart', restart],
  ['set-gate', nodeCommand(setGate)]
]

/** `set-gate ID members=(4,5) required=1` */
function setGate({ raw }: InteractionNode, args: Arguments): void {
  raw.setGate({ members: args.ids('members'), required: args.required(args.integer('required'), 'required') })
}

/** `read-index ID CONTEXT`: requests a read, whose result appears in the read states of a Ready. */
function readIndex({ raw }: InteractionNode, args: Arguments): string | undefined {
  return stepErrorText(raw.readIndex(args.id(1)))
}

/** `report-snapshot ID PEER installed|failed` */
function reportSnapshot({ raw }: InteractionNode, args: Arguments): void {
  raw.reportSnapshot(args.id(1), args.word(2) === 'installed')
}

/** `offer-snapshot ID newest|INDEX`: selects the snapshot that the node sends to peers that need compacted entries. */
function offerSnapshot(node: InteractionNode, args: Arguments): string | undefined {
  if (args.word(1) === 'newest') {
    node.offered = undefined
    return undefined
  }
  const index = args.id(1)
  node.offered = node.history.find(({ meta }) => meta.index === index)
  return node.offered === undefined ? `no state at index ${index}` : undefined
}

/** `cache-from ID INDEX`: entries below the index must be loaded before they can be sent. Lowering the index completes the load. */
function cacheFrom({ storage, raw }: InteractionNode, args: Arguments): void {
  const isLoaded = args.id(1) < storage.cachedFrom
  storage.cachedFrom = args.id(1)
  if (isLoaded) raw.entriesLoaded()
}

/** `log-state IDS`: prints the committed, applied, applying and unstable positions of the log. */
function showLogState(environment: Environment, { args }: { args: Arguments }): undefined {
  for (const id of args.bareIds) environment.output.printLine(`${id}: ${environment.node(id).raw.raft.log}`)
}

/**
 * `restart ID commit=INDEX applied=INDEX`: restarts the node, discarding its memory and its pending writes. The arguments simulate lost
 * commit-only updates and a state machine that has rolled back.
 */
function restart(environment: Environment, { args }: { args: Arguments }): string | undefined {
  args.allow('commit', 'applied')
  const node = environment.node(args.id(0))
  environment.take(node.id, staysLocal)
  const { hardState } = node.storage
  node.storage.hardState = { ...hardState, commit: args.integer('commit') ?? hardState.commit }
  try {
    node.restart(args.integer('applied'))
    return undefined
  } catch (error) {
    // Some scenarios expect the node to refuse to start.
    if (error instanceof InvariantError) return error.message
    throw error
  }
}
