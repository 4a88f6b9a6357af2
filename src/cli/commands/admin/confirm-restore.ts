import type { RestoreInventory, UnconfirmedRestore } from '../../../cluster/index.js'
import type { AdminCommand } from '../../cli-command.js'
import type { ParsedArguments } from '../../options.js'
import { type AdminClient, explainMissingRoute } from './admin-client.js'
import { confirmName } from './prompts.js'

const PATH = '/internal/restore'

export const confirmRestore: AdminCommand = {
  name: 'confirm-restore',
  summary: 'review and confirm the administrators and outgoing URLs that a restore installed',
  description:
    'Until this is done, a restored cluster has a finding, and prunes no backup of the original cluster. The command shows the same list as the restore did. First delete what you do not recognise, and revoke again the credentials that were revoked after the backup.',
  options: [{ flags: '--dry-run', description: 'show the list without confirming it' }],
  example: 'confirm-restore --dry-run',
  confirmation: () => 'after-preview',
  run: async (args, client) => confirm(args, client)
}

async function* confirm(args: ParsedArguments, client: AdminClient): AsyncGenerator<string> {
  const { unconfirmed } = await client
    .get<{ unconfirmed?: UnconfirmedRestore }>(PATH)
    .catch(explainMissingRoute('The node runs an earlier release, whose restores need no confirmation'))
  if (client.isJson) yield `${JSON.stringify({ unconfirmed })}\n`
  else if (unconfirmed === undefined) yield 'No restore is waiting for confirmation.\n'
  else yield `${describeRestore(unconfirmed).join('\n')}\n`
  if (unconfirmed === undefined || args.has('dry-run')) return
  await confirmName(
    args,
    'restore',
    'This ends the finding about the restore, and lets this cluster prune the backups of the original one.'
  )
  await client.change('POST', `${PATH}/confirmation`)
  if (!client.isJson) yield 'The restore is confirmed.\n'
}

/** Returns the lines that say what the restore of a cluster installs. */
export function describeRestore({ takenAtMs, ...inventory }: UnconfirmedRestore): string[] {
  const { administrators, otherAccounts } = inventory
  return [
    `Administrators from the backup:${administrators.length === 0 ? ' none' : ''}`,
    ...administrators.map(
      ({ kind, name, roles }) => `  ${kind} ${JSON.stringify(name)}: ${roles.join(', ')}`
    ),
    `Other applications and users: ${otherAccounts}`,
    ...describeOutgoingUrls(inventory),
    `Tokens, passwords and roles that were revoked after ${new Date(takenAtMs).toISOString()} work again. Revoke them again.`
  ]
}

/** Returns the lines that say where the restored plugins send data. */
export function describeOutgoingUrls({ urls, omitted }: RestoreInventory): string[] {
  return [
    `Outgoing URLs from the backup:${urls.length === 0 ? ' none' : ''}`,
    ...urls.map(({ context, plugin, url }) => `  ${url} (plugin ${JSON.stringify(plugin)} in ${context})`),
    ...(omitted > 0
      ? [
          `This list is INCOMPLETE: it omits ${omitted} entries. Check "myelin applications", "myelin users" and "myelin plugins".`
        ]
      : [])
  ]
}
