import type { Client } from './api.js'
import { callAnyRpc } from './calls/any-rpc.js'
import { Session } from './calls/session.js'
import type { Channel } from './channel.js'
import { EventsClient } from './events/events.js'
import { CommandsClient } from './messaging/commands.js'
import { QueriesClient } from './messaging/queries.js'
import { resolveOptions } from './options.js'
import type { ClientOptions, Schema } from './types.js'

/** Creates a client on a channel, which it closes when it is closed itself. It starts no call and no timer until it is used. */
export function createClient<S extends Schema = Schema>(
  channel: Channel,
  options: ClientOptions = {}
): Client<S> {
  const session = new Session(channel, resolveOptions(options))
  const commands = new CommandsClient(session)
  const client = {
    events: new EventsClient(session, commands),
    commands,
    queries: new QueriesClient(session),
    call: callAnyRpc.bind(undefined, session),
    close: () => session.close()
  }
  // The schema exists only for the compiler, so the implementation is untyped.
  return client as Client as unknown as Client<S>
}
