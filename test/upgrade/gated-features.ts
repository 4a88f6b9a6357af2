import { defineSubscription, Erased, rpcs, Shredded } from '../../src/client/entry.js'
import { collect } from '../client/support/helpers.js'
import { runInProcess } from '../support/command-line.js'
import type { ServerProcess } from '../support/server-process.js'
import { streamProperties } from '../support/stream-client.js'
import { call, createContext, EVENT_API, rest, withClient } from './content/feature.js'
import { expireOnlyEvent } from './content/retention.js'
import { LAST_RELEASE } from './last-release.js'

/**
 * An operation that earlier versions cannot apply. It must be rejected with a clear error while any node runs a release that lacks it, and
 * must work otherwise, even in a mixed-version cluster. Add one for each feature that raises a feature version.
 */
export interface GatedFeature {
  readonly name: string
  /** The first release that supports the operation. */
  readonly since: string
  /**
   * Attempts the operation and returns the response or the error. It is retried until the result is as expected. All operations are
   * attempted side by side. `round` is unique to each stage of the upgrade.
   */
  attempt(server: ServerProcess, round: string): Promise<string>
  readonly accepted: RegExp
  readonly refused: RegExp
}

/** If the response to the first attempt is lost in an election, the retry finds that the context already exists. */
const CREATED = /"success":true|^$|exists already|already exists/

export const GATED_FEATURES: readonly GatedFeature[] = [
  {
    name: 'creating a DCB context',
    since: '0.3.0',
    attempt: (server, round) =>
      rest(server, 'POST', '/v1/context', { context: `tagged-${round}`, dcbContext: true }),
    accepted: CREATED,
    refused: /Nothing was changed.*dcb.*upgrade .*node-3/
  },
  {
    name: 'converting a context',
    since: '0.3.0',
    async attempt(server, round) {
      const context = `classic-${round}`
      await createContext(server, context)
      const command = ['convert-context', '-c', context, '--yes']
      const { exitCode, errors } = await runInProcess([...command, '-S', server.url])
      return exitCode === 0 ? 'converted' : errors
    },
    accepted: /^converted$/,
    refused: /Nothing was changed.*convertContext.*upgrade .*node-3/
  },
  {
    name: 'the SECONDARY role',
    since: '0.3.0',
    attempt(server, round) {
      const roles = [
        { node: 'node-1', role: 'PRIMARY' },
        { node: 'node-2', role: 'SECONDARY' }
      ]
      return rest(server, 'POST', '/v1/context', { context: `tiered-${round}`, roles })
    },
    accepted: CREATED,
    refused: /Nothing was changed.*SECONDARY/
  },
  {
    name: 'changing a persistent stream',
    since: '0.3.0',
    attempt: server => rest(server, 'DELETE', '/internal/persistent-streams/any'),
    accepted: /^$/,
    refused: /runs an older version|may run another version|may be running a different version/
  },
  {
    name: 'compacting transformed events',
    since: '0.3.0',
    attempt: server =>
      call(server, 'default', `${EVENT_API}.EventTransformationService/Compact`).then(
        () => 'accepted',
        String
      ),
    accepted: /^accepted$/,
    refused: /Transformations cannot be used.*older version/
  },
  {
    name: 'deleting the events of an idle context',
    since: '0.4.0',
    attempt: server => expireOnlyEvent(server, 'quiet'),
    accepted: /^deleted$/,
    refused: /quiet.problem[^,]*suspended: a member of the context runs an earlier release/
  },
  {
    name: 'setting the role of a node',
    since: '0.4.0',
    attempt: server =>
      rest(server, 'PUT', '/internal/cluster/node-2/role', { role: 'PRIMARY', futureOnly: true }),
    accepted: /"success":true/,
    refused: /Nothing was changed.*setNodeRole.*upgrade .*node-3/
  },
  {
    name: 'activating a plugin',
    since: '0.4.0',
    async attempt(server, round) {
      const context = `intercepted-${round}`
      await createContext(server, context)
      return rest(server, 'POST', `/v1/plugins/status?name=idle&targetContext=${context}&active=true`)
    },
    accepted: /"warnings":\[\]/,
    refused: /Nothing was changed.*(older version|may run another version)/
  },
  {
    name: 'setting the failure tolerance of _admin',
    since: '0.5.0',
    attempt: server => rest(server, 'PATCH', '/v1/context/_admin', { 'replication.failure-tolerance': '' }),
    accepted: /"success":true/,
    refused: /Nothing was changed.*updateAdminContext.*upgrade .*node-3/
  },
  {
    name: 'setting a rule',
    since: '0.5.0',
    attempt: server =>
      rest(server, 'PATCH', '/v1/context/default', { 'idempotency.unused.commands': 'Unused' }),
    accepted: /"success":true/,
    refused: /Nothing was changed.*idempotency\.unused\.commands.*upgrade .*node-3/
  },
  ...[
    { 'idempotency.field.commands': 'Unused', 'idempotency.field.key': '$.id' },
    {
      'consistency.lax.queries': 'Unused',
      'consistency.lax.stream': 'any',
      'consistency.lax.on-timeout': 'stale'
    }
  ].map(properties => ({
    name: `setting ${Object.keys(properties).at(-1)}`,
    since: '1.0.0',
    attempt: (server: ServerProcess) => rest(server, 'PATCH', '/v1/context/default', properties),
    accepted: /"success":true/,
    refused: /Nothing was changed.*(field\.key|lax\.on-timeout).*upgrade .*node-3/
  })),
  ...[
    { plugin: 'encryption', property: 'former-keys=secret:master' },
    { plugin: 'encryption', property: 'replacements={}' },
    { plugin: 'webhook', property: 'park-after=3' }
  ].map(({ plugin, property }) => ({
    name: `the property ${property} of ${plugin}`,
    since: '0.5.0',
    async attempt(server: ServerProcess, round: string) {
      const context = `${property.split('=')[0]}-${round}`
      await createContext(server, context)
      const command = ['configure-plugin', '-p', plugin, '-c', context, '-prop', property]
      const { exitCode, errors } = await runInProcess([...command, '-S', server.url])
      return exitCode === 0 ? 'configured' : errors
    },
    accepted: /^configured$/,
    refused: /The property .* older version.*Nothing was changed/
  })),
  {
    name: 'shredding in advance',
    since: '0.5.0',
    attempt: server =>
      rest(server, 'POST', '/internal/encryption/shred?context=personal', {
        subjects: ['late'],
        inAdvance: true,
        waitSeconds: 0
      }),
    accepted: /shredded-in-advance|already-shredded/,
    refused: /older version.*Nothing was changed/
  },
  {
    name: 'masking tagged events',
    since: '0.5.0',
    async attempt(server, round) {
      const context = `masked-${round}`
      const roles = ['node-1', 'node-2', 'node-3'].map(node => ({ node, role: 'PRIMARY' }))
      await createContext(server, context, { dcbContext: true, roles })
      const event = { type: 'Joined', data: { email: 'ann@example.com' }, tags: { customer: '7' } }
      await withClient(server, context, client => client.events.append([event]))
      const command = [
        'erase',
        '-c',
        context,
        '--tag',
        'customer=7',
        '--field',
        '$.email',
        '--yes',
        '--timeout',
        '0'
      ]
      const { output, errors } = await runInProcess([...command, '-S', server.url])
      return output || errors
    },
    accepted: /^Erased/,
    refused: /Nothing was changed.*Upgrade and start all members/
  },
  {
    name: 'skipping an event of a persistent stream',
    since: '0.5.0',
    attempt: server => rest(server, 'POST', '/internal/persistent-streams/any/skip?segment=0&event=0'),
    accepted: /has no persistent stream/,
    refused: /older version|different version|another version/
  },
  {
    name: 'assigning a persistent stream, even in a context whose only member is upgraded',
    since: '1.0.0',
    async attempt(server, round) {
      const context = `assigned-${round}`
      const { name: node } = JSON.parse(await rest(server, 'GET', '/v1/public/me'))
      await createContext(server, context, { roles: [{ node, role: 'PRIMARY' }] })
      return withClient(server, context, client => {
        const change = { $case: 'owner', value: 'application/shop' } as const
        return collect(client.call(rpcs.StreamControl.ChangeStream, [{ streamId: 'any', change }]))
      }).then(() => 'ignored', String)
    },
    accepted: /has no persistent stream/,
    refused: /older version|A change is required/
  },
  {
    name: 'starting a projection',
    since: '0.5.0',
    attempt: server =>
      withClient(server, 'default', client =>
        collect(client.call(rpcs.StreamControl.GetProgress, [{ streamId: 'any' }]))
      ).then(() => 'accepted', String),
    accepted: /^accepted$/,
    refused: /older version|different version|another version|GetProgress/
  },
  {
    name: 'the sequencing policy by tag',
    since: '0.5.0',
    attempt: server =>
      withClient(server, 'default', async client => {
        const { CreateStream, DeleteStream } = rpcs.PersistentStreamService
        const sequencingPolicy = { policyName: 'TagSequencingPolicy', parameter: ['order'] }
        const initializationProperties = streamProperties({ segments: 2, sequencingPolicy })
        await collect(client.call(CreateStream, [{ streamId: 'by-tag', initializationProperties }]))
        await collect(client.call(DeleteStream, [{ streamId: 'by-tag' }]))
      }).then(() => 'accepted', String),
    accepted: /^accepted$/,
    refused: /TagSequencingPolicy cannot be used.*older version/
  },
  {
    name: 'recording erasures',
    since: '0.5.0',
    async attempt(server) {
      const { output, errors } = await runInProcess(['erasures', '-S', server.url])
      return output + errors
    },
    accepted: /^Erasures in context default/,
    refused: /^Erasures and shreds leave no record until/
  },
  {
    name: 'scheduling by key',
    since: '0.5.0',
    attempt: server =>
      withClient(server, 'default', async ({ events }) => {
        await events.schedule({ type: 'Overdue' }, { key: 'gated', after: '1d' })
        await events.cancelSchedule({ key: 'gated' })
      }).then(() => 'accepted', String),
    accepted: /^accepted$/,
    refused: /older version|another version|different version/
  },
  {
    name: 'checking the history of a stream',
    since: '0.5.0',
    attempt: server =>
      withClient(server, 'default', ({ events }) => collect(events.stream({ history: '1.0.other' }), 1)).then(
        () => 'ignored',
        String
      ),
    accepted: /was purged, recreated or restored/,
    refused: /Histories and position reports cannot be used.*older version/
  },
  {
    name: 'arming scheduled events',
    since: '0.5.0',
    attempt: server => call(server, 'default', '/myelin.Schedules/SetMode').then(() => 'accepted', String),
    accepted: /^accepted$/,
    refused: /older version|UNIMPLEMENTED/
  },
  {
    name: 'creating a disarmed copy',
    since: '0.5.0',
    async attempt(server, round) {
      const context = `recovered-${round}`
      const command = ['recover-context', '-c', 'personal', '--into', context]
      const { exitCode, errors } = await runInProcess([...command, '-S', server.url])
      if (exitCode !== 0 && !errors.includes('already')) return errors
      const roles = ['node-1', 'node-2', 'node-3'].map(node => ({ node, role: 'PRIMARY' }))
      return rest(server, 'POST', '/v1/context', { context, roles })
    },
    accepted: CREATED,
    refused: /cannot be kept disarmed yet.*Nothing was changed/
  },
  {
    name: 'switching over to a copy',
    since: '1.0.0',
    async attempt(server, round) {
      const [context, copy] = [`switched-${round}`, `switched-copy-${round}`]
      const run = (command: string) => runInProcess([...command.split(' '), '-S', server.url])
      const roles = ['node-1', 'node-2', 'node-3'].map(node => ({ node, role: 'PRIMARY' }))
      await createContext(server, context, { roles })
      await withClient(server, context, ({ events }) => events.append([{ type: 'Plain' }]))
      const recovery = await run(`recover-context -c ${context} --into ${copy}`)
      if (recovery.exitCode !== 0 && !recovery.errors.includes('already')) return recovery.errors
      await createContext(server, copy)
      const { output, errors } = await run(`switch-context -c ${context} --to ${copy} --yes`)
      return output + errors
    },
    accepted: /now has the events of/,
    refused: /Nothing was changed.*(beginSwitchOver.*upgrade .*node-3|earlier release)/
  },
  {
    name: 'appending with an idempotency key',
    since: '0.5.0',
    async attempt(server, round) {
      const context = `keyed-${round}`
      const roles = ['node-1', 'node-2', 'node-3'].map(node => ({ node, role: 'PRIMARY' }))
      await createContext(server, context, { roles })
      return withClient(server, context, async ({ events }) => {
        // A plain append must work all the same, without its automatic key.
        await events.append([{ type: 'Plain' }])
        return events.append([{ type: 'Keyed' }], { idempotencyKey: 'key' }).then(
          () => 'accepted',
          error => `keyed: ${error.code}`
        )
      })
    },
    accepted: /^accepted$/,
    refused: /^keyed: AXONIQ-(1002|2311)$/
  },
  {
    name: 'issuing a generation',
    since: '1.0.0',
    async attempt(server, round) {
      const context = `cached-${round}`
      await createContext(server, context, { dcbContext: true })
      return withClient(server, context, async client => {
        const [marker] = await collect(client.call(rpcs.DcbEventStore.Source, [{ generation: '' }]))
        return marker!.generation === undefined ? 'none' : 'issued'
      }).catch(String)
    },
    accepted: /^issued$/,
    refused: /^none$/
  },
  {
    // It is never refused, because the client falls back to plain reads.
    name: 'loading several states, also from a replica on the last node to be upgraded',
    since: '0.3.0',
    async attempt(server, round) {
      const context = `states-${round}`
      const roles = ['node-1', 'node-2', 'node-3'].map(node => ({
        node,
        role: node === 'node-3' ? 'PRIMARY' : 'MESSAGING_ONLY'
      }))
      await createContext(server, context, { dcbContext: true, roles })
      const state = { criteria: [{ types: ['Opened'] }], initial: false, evolve: () => true }
      return withClient(server, context, async ({ events }) => {
        await events.append([{ type: 'Opened', tags: { round } }])
        return JSON.stringify(
          await events.load({ a: state, b: { ...state, snapshot: { key: 'b', every: 1 } } })
        )
      }).catch(String)
    },
    accepted: /^{"a":true,"b":true}$/,
    refused: /^$/
  },
  ...[
    { name: 'the expiry of a token', options: ['-r', 'MONITOR@default', '--expires', '90d'] },
    { name: 'the role BACKUP', options: ['-r', 'BACKUP'] },
    { name: 'the role ERASE', options: ['-r', 'ERASE@default'] }
  ].map(({ name, options }, i) => ({
    name,
    since: '1.0.0',
    async attempt(server: ServerProcess) {
      const command = ['register-application', '-a', `gated-${i}`, ...options]
      const { exitCode, errors } = await runInProcess([...command, '-S', server.url])
      if (exitCode !== 0) return errors
      await rest(server, 'DELETE', `/v1/applications/gated-${i}`)
      return 'registered'
    },
    accepted: /^registered$/,
    refused: /Nothing was changed.*(expiry|the role (BACKUP|ERASE)).*upgrade .*node-3/
  })),
  ...[
    { name: 'a retry policy', options: { retry: { delay: '1m' } } as const, added: [] },
    { name: 'adding a handler to a subscription', options: {}, added: [Shredded] }
  ].map(({ name, options, added }, i) => ({
    name,
    since: '1.0.0',
    async attempt(server: ServerProcess, round: string) {
      const context = `subscribed-${i}-${round}`
      await createContext(server, context)
      return withClient(server, context, async ({ events }) => {
        await events.start(defineSubscription('s').on(Erased, () => {}))
        await events.start(defineSubscription('s', options).on([Erased, ...added], () => {}))
        return 'started'
      }).catch(String)
    },
    accepted: /^started$/,
    refused: /needs retry policies|Adding a handler.*older version|other event types, which cannot change/
  })),
  {
    name: 'importing events',
    since: '0.4.0',
    async attempt(server, round) {
      const context = `imported-${round}`
      await createContext(server, context)
      return call(server, context, '/myelin.EventImport/AppendAt').then(() => 'accepted', String)
    },
    accepted: /^accepted$/,
    refused: /Import cannot be used.*older version|UNIMPLEMENTED/
  }
]

/** The plugin that the nodes load. It was written for the last release, and is not upgraded with them. */
export const IDLE_PLUGIN = `export default { name: 'idle', version: '1.0.0', kernel: '^${LAST_RELEASE}', perContext: { intercept: () => ({ append() {} }) } }`
