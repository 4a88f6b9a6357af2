import type { Logger } from '../../src/kernel/index.js'
import type { InterceptedMessage, Interceptor, RequestScope } from '../../src/wire/index.js'

/** Returns an interceptor that logs the sender of each message (`myelin.audit.messages`). Payload data and metadata are never logged. */
export function auditInterceptor(audit: Logger): Interceptor {
  const note = (
    { head }: InterceptedMessage<string, { messageIdentifier: string }>,
    { context, rights }: RequestScope,
    what: string,
    name: string
  ) => audit.info({ context, name, id: head.messageIdentifier }, `[${rights.identity.name}] sends ${what}`)
  return {
    name: 'audit',
    append(events, request) {
      for (const event of events)
        note(event, request, event.kind === 'snapshot' ? 'a snapshot' : 'an event', event.payload.type)
    },
    command: (command, request) => note(command, request, 'a command', command.head.name),
    query: (query, request) => note(query, request, 'a query', query.head.query)
  }
}
