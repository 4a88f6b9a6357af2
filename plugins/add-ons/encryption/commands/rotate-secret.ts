import { setTimeout as sleep } from 'node:timers/promises'
import type { NamedCommand } from '../../../../src/cli/cli-command.js'
import { type AdminClient, explainMissingRoute } from '../../../../src/cli/commands/admin/admin-client.js'
import { describeOlderCopies, fetchErasures } from '../../../../src/cli/commands/admin/erasures.js'

/** The response of the routes in plugins/add-ons/encryption/rotation-routes.ts. */
interface RotationStatus {
  readonly phase: keyof typeof PHASES
  readonly secret?: string
  readonly rewrappedKeys: number
  readonly nodes: readonly { readonly node: string; readonly reason: string }[]
  readonly contexts: readonly { readonly context: string; readonly reason: string }[]
  readonly rotatedContexts: readonly string[]
}

const PHASES = {
  none: 'The context has not been rotated, or has been restored from a backup that predates its rotation.',
  'not-started':
    'The rotation has not been started, so the keys still need a former secret. Run "myelin rotate-secret".',
  rewrapping:
    'The rotation continues in the background. The keys that it has not reached still need a former secret.',
  done: 'All keys are wrapped with the new master secret.'
}
const NOT_NEEDED =
  'Nothing in this cluster is known to need a former secret. Backups elsewhere, and those of deleted contexts, may.'
const EXIT_CODES = { stillNeeded: 3, unfinished: 4 }
const WAIT_SECONDS = 60
const POLL_MS = 250
/** Longer than the server waits for a leader. */
const STATUS_MS_MAX = 30_000

/** `myelin rotate-secret`: rotates the master secret of the plugin `encryption`. */
const rotateSecret: NamedCommand = {
  name: 'rotate-secret',
  group: 'Plugins',
  summary:
    "rewrap a context's encryption keys with a new master secret, and name what still needs the old one",
  description: `First configure the plugin encryption with the new secret as key, and the old one in former-keys. The command can safely be repeated. Exits with ${EXIT_CODES.unfinished} if the rotation has not started or finished, or if a member lacks the new secret, and with --check otherwise with ${EXIT_CODES.stillNeeded} if anything else may need a former secret. See docs/how-to/rotate-the-master-secret.md.`,
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    { flags: '--check', description: 'change nothing, and only name what still needs a former secret' },
    {
      flags: '--timeout <duration>',
      description: `how long to wait for the members (default: ${WAIT_SECONDS}s, or 0 with --check)`
    }
  ],
  example: 'rotate-secret -c orders',
  async run(args, client) {
    const context = args.nonEmpty('context', 'default')
    const isCheck = args.has('check')
    const deadlineMs = performance.now() + (args.durationMs('timeout') ?? (isCheck ? 0 : 1000 * WAIT_SECONDS))
    const path = `/internal/encryption/rotation?${new URLSearchParams({ context })}`
    const explain = explainMissingRoute('The node has not loaded the plugin encryption; see "myelin plugins"')
    if (!isCheck) await client.change('POST', path).catch(explain)
    const poll = () => survey(client, path, context).catch(explain)
    let found = await poll()
    while (!found.isFinished && performance.now() < deadlineMs) {
      await sleep(POLL_MS)
      // The rotation outlasts an election, so the wait does too.
      found = await poll().catch(() => found)
    }
    const { status, disks, copies, isFinished } = found
    for (const other of status.rotatedContexts.filter(one => one !== context)) {
      const left = await findLeftovers(client, other)
      const places = [...left.disks.map(({ node }) => `the disks of ${node}`), ...left.copies]
      copies.push(...places.map(place => `context ${other}: ${place}`))
    }
    const needs = [
      ...status.contexts.map(({ context, reason }) => `context ${context}: ${reason}`),
      ...copies
    ]
    const lines = [
      `${PHASES[status.phase]}${status.rewrappedKeys > 0 ? ` Rewrapped keys: ${status.rewrappedKeys}.` : ''}`,
      ...status.nodes.map(({ node, reason }) => `${node} is not known to have the new secret: ${reason}`),
      ...disks.map(
        ({ node, obstacle = 'it is still erasing' }) =>
          `${node} has not yet erased the old keys from its disks: ${obstacle}`
      ),
      ...(needs.length > 0
        ? ['These still need a former secret, or may:', ...needs.map(need => `  ${need}`)]
        : []),
      ...(isFinished && needs.length === 0 ? [NOT_NEEDED] : []),
      // A restore brings back the configuration of its time, so this may be a secret that the operator takes for a former one.
      ...(status.secret ? [`The context ${context} needs its master secret, ${status.secret}.`] : [])
    ]
    return {
      text: `${client.isJson ? JSON.stringify({ ...status, disks, copies }) : lines.join('\n')}\n`,
      exitCode: !isFinished ? EXIT_CODES.unfinished : isCheck && needs.length > 0 ? EXIT_CODES.stillNeeded : 0
    }
  }
}

export default rotateSecret

/** Combines the plugin's view with the erasure record of the rotation, which knows the members' disks and the older copies. */
async function survey(client: AdminClient, path: string, context: string) {
  const status = await client.get<RotationStatus>(path, STATUS_MS_MAX)
  const isRewrapped = status.phase === 'done'
  const { disks, copies } = isRewrapped ? await findLeftovers(client, context) : { disks: [], copies: [] }
  return { status, disks, copies, isFinished: isRewrapped && status.nodes.length + disks.length === 0 }
}

/** Returns the members and the copies that still have keys from before a context's newest rotation. */
async function findLeftovers(client: AdminClient, context: string) {
  for (let before: number | undefined; ;) {
    const list = await fetchErasures(client, context, { before, limit: 1000 })
    const erasure = list.erasures.find(({ kind }) => kind === 'rotation')
    if (erasure !== undefined) {
      const disks = erasure.members.filter(({ oldContent }) => oldContent !== 'erased')
      return { disks, copies: describeOlderCopies(erasure, list) }
    }
    before = list.erasures.at(-1)?.number
    if (before === undefined)
      throw new Error(`The record of the rotation is missing from "myelin erasures -c ${context}"`)
  }
}
