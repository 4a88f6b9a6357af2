import type { Message } from '../../../src/consensus/core/message.js'
import { APPEND_THREAD, APPLY_THREAD, type MemberId } from '../../../src/consensus/core/types.js'
import type { ScriptHandler } from '../script/replay.js'
import type { Directive } from '../script/script.js'
import { ScriptError } from '../script/script-error.js'
import { COMMANDS } from './commands/commands.js'
import type { InteractionNode } from './interaction-node.js'
import { Output } from './output.js'

/** A cluster that is driven entirely by directives (`rafttest.InteractionEnv` in etcd). */
export class Environment implements ScriptHandler {
  readonly output = new Output()
  /** The nodes, with node n at index n - 1. */
  readonly nodes: InteractionNode[] = []
  /** The messages in flight, oldest first. */
  messages: Message[] = []

  handle(directive: Directive): string {
    const command = COMMANDS.get(directive.command)
    return this.output.take(command === undefined ? 'unknown command' : command(this, directive))
  }

  node(id: MemberId): InteractionNode {
    const node = this.nodes[id - 1]
    if (node === undefined) throw new ScriptError(`there is no node ${id}`)
    return node
  }

  /** Removes and returns the matching messages in flight to a node. */
  take(to: MemberId, matches: (message: Message) => boolean): readonly Message[] {
    const isTaken = (message: Message) => message.to === to && matches(message)
    const taken = this.messages.filter(isTaken)
    this.messages = this.messages.filter(message => !isTaken(message))
    return taken
  }
}

/** Returns whether a message never leaves its node: it is self-addressed, or goes to or from a storage thread. */
export function staysLocal({ from, to }: Message): boolean {
  return from === to || [from, to].some(id => id === APPEND_THREAD || id === APPLY_THREAD)
}
