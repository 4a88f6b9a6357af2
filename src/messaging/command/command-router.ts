import { MessageRouter } from '../handlers/message-router.js'
import { type RouterDeps, type RouterOptions, RouterState } from '../handlers/router-state.js'
import { CommandContextRouter, type Prefetch } from './command-context-router.js'
import type { CommandHandlerStream } from './command-handler-stream.js'
import type { CommandHandler } from './pending-command.js'

/** Forwards each command to one handler and returns the response to the caller, changing neither. `CommandContextRouter` does the routing. */
export class CommandRouter extends MessageRouter<CommandHandler, CommandHandlerStream, CommandContextRouter> {
  constructor(
    options: RouterOptions,
    deps: RouterDeps,
    private readonly prefetch?: Prefetch
  ) {
    super(new RouterState('command', options, deps))
  }

  protected createContext(name: string): CommandContextRouter {
    return new CommandContextRouter(name, this.shared, this.prefetch)
  }
}
