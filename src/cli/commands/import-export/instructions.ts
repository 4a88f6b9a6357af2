import { formatList } from '../../../kernel/index.js'

export const FOLLOWING = `
The copy has caught up, and follows the source. When you are ready to switch over:
  1. Stop the applications that write to the source. Let the projections catch up first.
  2. Press Ctrl-C once. The import then copies and verifies the rest.`

export const VERIFIED_ONCE = `
Each event was verified when it was copied. If the source's events have been transformed or retagged since, run the import again without --follow.`

/** Says what an import leaves behind. */
export function notCopied({
  isFile,
  hasCut,
  hasDcb
}: Record<'isFile' | 'hasCut' | 'hasDcb', boolean>): string {
  if (isFile) return 'A file has only events: no snapshots, scheduled events or persistent streams.'
  const beyondProtocol = ['scheduled events (including deadlines)', ...(hasDcb ? ['DCB snapshots'] : [])]
  const others = [
    ...(hasCut ? ['persistent streams'] : []),
    'users',
    'applications',
    'plugins',
    'context properties'
  ]
  return `The protocol cannot list ${formatList(beyondProtocol, 'or')}, so they are not copied. Neither are ${formatList(others, 'or')}.`
}

/** The steps after a complete import. */
export function switchOver(
  contexts: readonly { readonly context: string; readonly sourceContext: string }[],
  isEveryContext: boolean
): string {
  const names = formatList(contexts.map(({ context }) => context))
  return `
The copy is complete: the target has every event of ${names}. ${isEveryContext ? 'The source lists no other contexts for this token.' : 'Any other contexts of the source were not copied.'}

To switch over:
  1. Make sure that no application can write to the source. If one has written since, run this command again.
  2. Point the applications to the target (axon.axonserver.servers), and start them. Their tracking tokens remain valid.
  3. Schedule again any events and deadlines that were pending in the source.
  4. Back up the target, and keep the source's data until you are sure.

To go back:
  The source is unchanged. Until an application has written to the target, just point the applications to the source again.
  After that, stop them, and first copy the new events back, with any TLS options and tokens swapped:
${contexts.map(({ context, sourceContext }) => `    myelin import --from TARGET:8124 -S http://SOURCE:8024 -c ${context}${context === sourceContext ? '' : ` --into ${sourceContext}`}`).join('\n')}`
}
