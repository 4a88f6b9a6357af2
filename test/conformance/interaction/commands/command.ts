import type { StepError } from '../../../../src/consensus/core/raft.js'
import type { Arguments } from '../../script/arguments.js'
import type { Directive } from '../../script/script.js'
import type { Environment } from '../environment.js'
import type { InteractionNode } from '../interaction-node.js'

/** Runs a directive. Returns the message of an expected error, or undefined on success. */
export type Command = (environment: Environment, directive: Directive) => string | undefined

const STEP_ERRORS: Record<StepError, string> = {
  dropped: 'raft proposal dropped',
  unknownPeer: 'raft: cannot step as peer not found',
  localMessage: 'raft: cannot step raft local message'
}

export function stepErrorText(error: StepError | undefined): string | undefined {
  return error === undefined ? undefined : STEP_ERRORS[error]
}

/** Creates a command that acts on the node named by its first argument. */
export function nodeCommand(action: (node: InteractionNode, args: Arguments) => void): Command {
  return (environment, { args }) => {
    action(environment.node(args.id(0)), args)
    return undefined
  }
}

/** Like `nodeCommand`, for an action that can return an error message. */
export function fallibleNodeCommand(
  action: (node: InteractionNode, args: Arguments) => string | undefined
): Command {
  return (environment, { args }) => action(environment.node(args.id(0)), args)
}
