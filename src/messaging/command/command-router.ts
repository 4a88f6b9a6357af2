import { MessageRouter } from '../handlers/message-router.js'
import { type RouterDeps, type RouterOptions, RouterState } from '../handlers/router-state.js'
import { CommandContextRouter } from './command-context-router.js'
import type { CommandHandlerStream } from './command-handler-stream.js'
import type { CommandCallback, CommandHandler, PendingCommand } from './pending-command.js'

/** Forwards each command to one handler and returns the response to the caller, changing neither. `CommandContextRouter` does the routing. */
export class CommandRouter extends MessageRouter<CommandHandler, CommandHandlerStream, CommandContextRouter> {
  constructor(options: RouterOptions, deps: RouterDeps) {
    super(new RouterState('command', options, deps))
  }

  /**
   * Routes a `Command`. `reply` receives exactly one `CommandResponse`, possibly before this method returns. Returns the pending command
   * for use with `abandon`, or undefined if the command has already failed. Throws if `readCommand` or `ShutdownGate` rejects it.
   */
  dispatch(context: string, command: Buffer, reply: CommandCallback): PendingCommand | undefined {
    return this.context(context).dispatch(command, reply)
  }

  /** Abandons a command whose caller has gone away; see `CommandContextRouter.abandon`. */
  abandon(pending: PendingCommand): void {
    this.byName.get(pending.context)?.abandon(pending)
  }

  protected createContext(name: string): CommandContextRouter {
    return new CommandContextRouter(name, this.shared)
  }
}
