import type { Message } from '../../../src/consensus/core/message.js'
import { APPEND_THREAD, APPLY_THREAD, type MemberId } from '../../../src/consensus/core/types.js'
import type { ScriptHandler } from '../script/replay.js'
import type { Directive } from '../script/script.js'
import { ScriptError } from '../script/script-error.js'
import { COMMANDS } from './commands/commands.js'
import type { InteractionNode } from './interaction-node.js'
import { Output } from './output.js'

/** A cluster that does nothing by itself. Each step is a directive. */
export class Environment implements ScriptHandler {
  readonly output = new Output()
  /** Node n is at position n - 1. */
  readonly nodes: InteractionNode[] = []
  /** Messages that were sent but not delivered, oldest first. */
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

  /** Removes the messages to a node from those under way, optionally only one type, and returns them. */
  take(to: MemberId, isWanted: (message: Message) => boolean): readonly Message[] {
    const isTaken = (message: Message) => message.to === to && isWanted(message)
    const taken = this.messages.filter(isTaken)
    this.messages = this.messages.filter(message => !isTaken(message))
    return taken
  }
}

/** A message to or from a storage thread, or from the node to itself. It never leaves the node. */
export function staysLocal({ from, to }: Message): boolean {
  return from === to || [from, to].some(id => id === APPEND_THREAD || id === APPLY_THREAD)
}
