import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { type ParsedArguments, UsageError } from '../../../../src/cli/index.js'
import {
  BackedUpMetadata,
  DELETES_LAST_COPY_PROPERTY,
  type NodeDescription
} from '../../../../src/cluster/index.js'
import { firstTokenOfCheckpoint } from '../../../../src/eventstore/index.js'
import {
  findTlsEnablingProperty,
  formatAddress,
  nodeIdentity,
  type Settings,
  withFullCollections
} from '../../../../src/kernel/index.js'
import { KeyValueStore, NodeFileSystem } from '../../../../src/storage/index.js'
import { corruptBackupError } from '../backup-file-restorer.js'
import type { Manifest } from '../manifest.js'
import type { BackupSettings } from '../properties.js'
import { restoreAsNewCluster } from '../restore.js'
import { restoreIntoCluster } from '../restore-into-cluster.js'
import { restoreTarget } from '../restore-target.js'
import { prepareBootstrap } from './bootstrap-check.js'
import { openOperand, prepareKernel } from './locate.js'
import {
  backupJson,
  describeBackup,
  describeContext,
  disarmedNotice,
  joinLines,
  stalenessWarnings
} from './output.js'
import { progressPrinter } from './progress.js'
import { checkProperties, describeInstalled, nextSteps } from './restore-report.js'

const PREFIX = 'axoniq.axonserver'
const PROPERTY = /^(--|-D)[^=]+\./

/** Implements `myelin backup restore`, and returns the text to print. */
export async function restoreCommand(
  parsed: ParsedArguments,
  warn: (text: string) => void,
  isJson: boolean
): Promise<string> {
  const [location, stray] = parsed.operands.filter(operand => !PROPERTY.test(operand))
  if (location?.startsWith('-')) throw new UsageError(`unknown option '${location}'`)
  if (location === undefined || stray !== undefined)
    throw new UsageError(
      `${stray === undefined ? 'No backup directory was given' : `Unexpected argument ${stray}`}: specify one directory, and pass properties as --name=value`
    )
  const fs = new NodeFileSystem()
  const prepare = () => prepareKernel(parsed.operands.filter(operand => PROPERTY.test(operand)))
  if (parsed.has('bootstrap')) {
    if (parsed.has('into-cluster'))
      throw new UsageError('--bootstrap creates a cluster, so omit --into-cluster')
    // This comes before the backup is opened, so that a node still starts once that has been pruned.
    const kernel = await prepare()
    const reason = await prepareBootstrap(kernel, warn).finally(() => kernel.stop())
    if (reason !== undefined) return joinLines([`Nothing was restored, because ${reason}.`])
  }
  const backup = await openOperand(location, parsed, prepare, warn)
  const { directory, manifest, problems } = backup
  if (problems.length > 0 && parsed.list('context').length === 0)
    throw corruptBackupError(directory, problems[0]!)
  const names = chooseContexts(manifest, parsed)
  if (!parsed.has('allow-incomplete')) rejectTruncatedContexts(manifest, names)
  const { installed, lines } = describeInstalled(manifest, names, parsed.has('into-cluster'))
  const report = (steps: readonly string[]) => {
    const message = joinLines([...describeRestored(manifest, names), ...lines, ...steps])
    return isJson
      ? joinLines([JSON.stringify({ ...backupJson(backup, names), installed, message })])
      : message
  }
  const kernel = await prepare()
  try {
    const options = {
      ...backup,
      fs,
      names,
      target: restoreTarget(kernel.settings),
      warn,
      onProgress: progressPrinter(warn)
    }
    const node = describeNode(kernel.settings)
    if (parsed.has('into-cluster')) {
      const stores = await withFullCollections(() => restoreIntoCluster(options))
      const server = urlOf(node, kernel.settings)
      return report([
        'The files are restored. With the node running, create the contexts:',
        ...stores.map(
          ({ name, dcb }) => `  myelin register-context -c ${name}${dcb ? ' --dcb' : ''} -S ${server}`
        ),
        `If ${node.name} is not a member of _admin, add -n ${node.name} and send the command to an admin node.`
      ])
    }
    const store = kernel.resolve(KeyValueStore)
    await withFullCollections(() => restoreAsNewCluster({ ...options, node, randomId: randomUUID, store }))
    return report([
      ...checkProperties(kernel.settings as BackupSettings, installed),
      ...nextSteps(manifest, names, node.name)
    ])
  } finally {
    await kernel.stop()
  }
}

function describeNode(settings: Settings): NodeDescription {
  const { name, advertisedHost, internalAdvertisedHost } = nodeIdentity(settings, hostname())
  return {
    name,
    host: advertisedHost,
    grpcPort: settings.number(`${PREFIX}.port`),
    httpPort: settings.number('server.port'),
    internalHost: internalAdvertisedHost,
    internalPort: settings.number(`${PREFIX}.internal-port`),
    tags: {},
    disk: 0
  }
}

function urlOf({ host, httpPort }: NodeDescription, settings: Settings): string {
  const scheme = findTlsEnablingProperty(settings, 'http') === undefined ? 'http' : 'https'
  const path = (settings.string('server.servlet.context-path') ?? '').replace(/\/+$/, '')
  return `${scheme}://${formatAddress(host, httpPort)}${path}`
}

/** Returns the contexts to restore, as a map from the name in the backup to the new name. */
function chooseContexts(manifest: Manifest, parsed: ParsedArguments): ReadonlyMap<string, string> {
  const saved = manifest.contexts.map(({ name }) => name)
  const selected = parsed.list('context')
  const newName = parsed.text('into')
  const unknown = selected.find(name => !saved.includes(name))
  const { removedContexts: removed = [] } = manifest
  // Only an explicit choice of contexts may become a cluster, because the result would otherwise pass for the whole one.
  const isWholeCluster = selected.length === 0 && !parsed.has('into-cluster')
  if (removed.some(name => isWholeCluster || selected.includes(name)))
    throw new Error(
      `Pruning removed ${removed.join(', ')} from this backup. Nothing was written. Restore a later backup, or select from the remaining contexts: --context ${saved.join(',')}`
    )
  if (unknown !== undefined)
    throw new Error(`The backup has no context ${unknown}: choose from ${saved.join(', ')}`)
  if (newName !== undefined && selected.length !== 1)
    throw new UsageError('--into renames a single context: select it with --context')
  return new Map((selected.length > 0 ? selected : saved).map(name => [name, newName ?? name]))
}

function rejectTruncatedContexts({ contexts }: Manifest, names: ReadonlyMap<string, string>): void {
  const truncated = contexts
    .filter(({ name, checkpoint }) => names.has(name) && firstTokenOfCheckpoint(checkpoint) > 0)
    .map(({ name, checkpoint }) => `${name} starts at token ${firstTokenOfCheckpoint(checkpoint)}`)
  if (truncated.length > 0)
    throw new Error(
      `In this backup, ${truncated.join(', and ')}: retention had deleted the earlier events. Nothing was written. To restore without those events, run the command again with --allow-incomplete`
    )
}

function describeRestored(manifest: Manifest, names: ReadonlyMap<string, string>): string[] {
  const { gaps } = manifest
  return [
    describeBackup(manifest),
    ...manifest.contexts
      .filter(({ name }) => names.has(name))
      .flatMap(({ name, checkpoint, readers }) => [
        describeContext(name, checkpoint.segments.nextToken - 1, gaps, names.get(name)),
        ...readers.map(reader => `    was being read by ${reader}`)
      ]),
    ...stalenessWarnings(manifest),
    ...new BackedUpMetadata(manifest.admin).state.contexts
      .filter(({ name, metaData }) => names.has(name) && DELETES_LAST_COPY_PROPERTY in metaData)
      .map(
        ({ name }) =>
          `${DELETES_LAST_COPY_PROPERTY} was disabled for ${names.get(name)}, so that retention does not delete the restored events.`
      ),
    ...[...names].filter(([from, to]) => from !== to).map(([, to]) => disarmedNotice(to)),
    'Whatever was erased or shredded after this backup is readable again. Repeat those erasures; see docs/how-to/forget-a-person.md.',
    'Back up and then reset every projection that has read beyond these tokens. The node reports such projections in its log and health details when they connect.'
  ]
}
