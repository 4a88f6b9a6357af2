import type { Logger } from '../../src/kernel/index.js'
import type { InterceptedMessage, Interceptor } from '../../src/wire/index.js'

/** Returns an interceptor that logs the sender of each message (`myelin.audit.messages`). Payload data and metadata are never logged. */
export function auditInterceptor(audit: Logger): Interceptor {
  const note = (
    { context, rights, head }: InterceptedMessage<{ messageIdentifier: string }>,
    what: string,
    name: string
  ) => audit.info({ context, name, id: head.messageIdentifier }, `[${rights.identity.name}] sends ${what}`)
  return {
    name: 'audit',
    event: event => note(event, 'an event', event.payload.type),
    snapshot: snapshot => note(snapshot, 'a snapshot', snapshot.payload.type),
    command: command => note(command, 'a command', command.head.name),
    query: query => note(query, 'a query', query.head.query)
  }
}
