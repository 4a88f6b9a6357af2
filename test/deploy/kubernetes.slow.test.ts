import { watch } from 'node:fs/promises'
import t from 'tap'
import { issueCertificate } from '../../plugins/tls/certificates/make-certificates.js'
import type { BackupList } from '../../src/api/index.js'
import { Namespaces } from '../cluster/processes/namespaces.js'
import { missingProgram } from '../support/client-checks.js'
import type { ListedContext } from '../support/cluster-processes.js'
import { becomes } from '../support/retry.js'
import { BUCKET, startSeaweedFs } from '../support/seaweedfs.js'
import { Application } from './application.js'
import { type Labels, type Manifest, render } from './manifests.js'
import type { Pod } from './pod.js'
import { TestKubernetes } from './test-kubernetes.js'

const options = { skip: missingProgram('helm', 'setpriv', 'weed') ?? Namespaces.unavailableReason() ?? false }
const SERVER = 'myelin.events.svc.cluster.local:8124'
const PODS = ['myelin-0', 'myelin-1', 'myelin-2']
const PRIMARIES = PODS.map(name => `${name}:PRIMARY`)
const BACKUP_KEY = 'the-first-backup-key-of-this-cluster'

t.setTimeout(900_000)

t.test('a cluster with TLS and access control', options, async t => {
  t.setTimeout(600_000)
  const kubernetes = new TestKubernetes(t)
  const bucket = await startSeaweedFs(kubernetes.hostAddress)
  t.teardown(() => bucket.stop())
  const destination = `s3://${BUCKET}/myelin`
  const values = {
    accessControl: { enabled: true, existingSecret: 'tokens' },
    tls: { enabled: true, certManager: { issuerRef: { name: 'ca' } } },
    monitoring: { serviceMonitor: { enabled: true, tokenSecret: 'prometheus' } },
    primaries: {
      backups: { destination, schedule: '*/10 * * * * *', timeZone: 'Europe/Berlin', keepDaily: 2 }
    },
    backupKey: { existingSecret: 'backup' },
    s3: { region: 'eu-central-1', endpoint: bucket.env.AWS_ENDPOINT_URL, existingSecret: 'bucket' }
  }
  kubernetes.apply([
    ...render(values),
    secret('bucket', bucket.env),
    // A secret that was created from a file ends with a line break.
    secret('backup', { 'backup-key': `${BACKUP_KEY}\n` }),
    secret('tokens', { 'internal-token': 'a-long-random-secret' })
  ])
  const ca = issueCertificates(kubernetes)

  await kubernetes.rollOut('myelin')
  t.same(
    await securedMembers(kubernetes.pod('myelin-0')),
    { _admin: PRIMARIES, default: PRIMARIES },
    'has formed when its pods, which start in parallel, are ready'
  )
  t.notMatch(await kubernetes.pod('myelin-1').exec('myelin', 'config', 'check'), /warning|error/i)
  t.notMatch(
    await kubernetes.pod('myelin-1').exec('myelin', 'diagnose', '/tmp/report.json'),
    /health|metrics/
  )

  const token = await registerApplication(kubernetes.pod('myelin-1'), 'shop', 'USE_CONTEXT@default')
  const application = new Application(kubernetes, { SERVER, TOKEN: token, CA: ca })
  await application.progress()

  const monitorToken = await registerApplication(kubernetes.pod('myelin-2'), 'prometheus', 'MONITOR')
  kubernetes.apply([secret('prometheus', { token: monitorToken })])
  const metrics = await scrape(kubernetes, 'myelin-2')
  t.ok(
    metrics.includes('context="default"') && !metrics.includes('myelin_metrics_restricted'),
    'can be scraped'
  )

  kubernetes.apply(render({ ...values, properties: { 'info.app.name': 'updated' } }))
  t.same(await kubernetes.rollOut('myelin'), [0, 0, 0], 'restarts each pod gracefully if a property changes')
  await application.progress()

  // If any of these pods were ready before it had all events and its vote, the next one would take the quorum with it.
  for (const name of PODS) {
    await kubernetes.deletePod(name, 0)
    kubernetes.deleteClaim(`data-${name}`)
    await kubernetes.createPod(name).ready()
  }
  await application.progress()
  t.same(await securedMembers(kubernetes.pod('myelin-0')), { _admin: PRIMARIES, default: PRIMARIES })
  const acknowledged = await application.stop()
  t.same(await application.read(), acknowledged, 'loses no event while each volume in turn is replaced')

  // The values do not name this context, so only the backup knows its members.
  await kubernetes.pod('myelin-1').exec('myelin', 'register-context', '-c', 'extra', '-n', PODS.join())
  const restored = { _admin: PRIMARIES, default: PRIMARIES, extra: PRIMARIES }
  await becomes('the extra context exists', () => securedMembers(kubernetes.pod('myelin-0')), restored)
  const stoppedAtMs = Date.now()
  const hasBackup = async () => {
    const json = await kubernetes.pod('myelin-0').exec('myelin', 'backup', 'list', destination, '-o', 'json')
    const { backups } = JSON.parse(json) as BackupList
    return backups.some(({ state, takenAtMs = 0 }) => state === 'current' && takenAtMs > stoppedAtMs)
  }
  await becomes('a scheduled backup has all events', hasBackup, true)
  const destroy = async (name: string) => {
    await kubernetes.deletePod(name, 0)
    kubernetes.deleteClaim(`data-${name}`)
  }
  const startAlone = async () => {
    const pod = kubernetes.createPod('myelin-0')
    await pod.until('waits for its peers', () => /Waiting for these peers/.test(pod.output))
    return pod
  }
  await Promise.all(PODS.map(destroy))
  // After this rotation, only a former key opens the backups.
  kubernetes.apply([
    secret('backup', {
      'backup-key': 'the-second-backup-key-of-this-cluster',
      'former-backup-keys': BACKUP_KEY
    })
  ])
  kubernetes.apply(render({ ...values, restore: { from: `${destination}/scheduled`, latest: true } }))
  await startAlone()
  t.equal(await kubernetes.deletePod('myelin-0'), 143, 'stops a restore on SIGTERM')
  const volume = (await startAlone()).environment.claim('data-myelin-0')
  for (const name of PODS.slice(1)) kubernetes.createPod(name)
  // Kill the restore as soon as it writes events.
  for await (const { filename } of watch(volume)) if (filename === 'default') break
  await kubernetes.deletePod('myelin-0', 0)
  await kubernetes.rollOut('myelin')
  t.same(
    await application.read(),
    acknowledged,
    'is restored with its events and tokens after all volumes are lost'
  )

  await becomes('all contexts have their members', () => securedMembers(kubernetes.pod('myelin-0')), restored)
  t.match(
    await kubernetes.pod('myelin-2').exec('myelin', 'confirm-restore', '--yes'),
    /Other applications and users: 2.*The restore is confirmed/s,
    'is ready before the restore is confirmed'
  )

  await kubernetes.pod('myelin-1').exec('myelin', 'register-context', '-c', 'later', '-n', PODS.join())
  const withLater = { ...restored, later: PRIMARIES }
  const hasLater = () =>
    becomes('the later context exists', () => securedMembers(kubernetes.pod('myelin-0')), withLater)
  await hasLater()
  await Promise.all([destroy('myelin-0'), ...PODS.slice(1).map(name => kubernetes.deletePod(name, 0))])
  const emptied = await startAlone()
  await kubernetes.rollOut('myelin')
  t.match(emptied.output, /the cluster still exists/)
  await t.resolves(
    hasLater(),
    'is not restored again if pod 0 loses its volume, even while the others are down'
  )
  t.notOk(kubernetes.history.some(pod => pod.hasFailedLiveness))
})

t.test('a cluster whose pods start in order', options, async t => {
  t.setTimeout(600_000)
  const kubernetes = new TestKubernetes(t)
  kubernetes.apply(
    render({ cluster: { podManagementPolicy: 'OrderedReady' }, probes: { readinessTimeoutSeconds: 1 } })
  )
  const hasFormed = () =>
    becomes('the cluster has formed', () => members(kubernetes.pod('myelin-0')), {
      _admin: PRIMARIES,
      default: PRIMARIES
    })
  await kubernetes.rollOut('myelin')
  await t.resolves(hasFormed(), 'forms')
  const application = new Application(kubernetes, { SERVER })
  await application.progress()
  const acknowledged = await application.stop()

  await Promise.all(PODS.map(name => kubernetes.deletePod(name, 0)))
  kubernetes.deleteClaim('data-myelin-0')
  const first = kubernetes.createPod('myelin-0')
  await t.resolves(
    first.until('waits for its peers', () => /will not bootstrap a cluster until/.test(first.output)),
    'is not bootstrapped again by an empty pod 0 while no other pod exists'
  )
  await kubernetes.rollOut('myelin')
  await hasFormed()
  t.same(await application.read(), acknowledged, 'has all events once pod 0 has rejoined')
})

t.test('a single node with a second site', options, async t => {
  t.setTimeout(600_000)
  const kubernetes = new TestKubernetes(t)
  const cluster = { extraPeers: ['myelin-dr-backup-0.myelin-dr-nodes.events-dr.svc.cluster.local'] }
  const backupNodes = { replicaCount: 1, backups: { schedule: '*/5 * * * * *' } }
  const applySecondSite = (values: object) =>
    kubernetes.apply(render({ backupNodes, ...values }, 'myelin-dr', 'events-dr'))
  kubernetes.apply(render({ cluster, primaries: { replicaCount: 1 } }))
  applySecondSite({
    cluster: { join: 'myelin-0.myelin-nodes.events.svc.cluster.local' },
    primaries: { replicaCount: 0 }
  })
  await Promise.all(['myelin', 'myelin-dr-backup'].map(name => kubernetes.rollOut(name)))
  const [first, backup] = [kubernetes.pod('myelin-0'), kubernetes.pod('myelin-dr-backup-0')]
  const application = new Application(kubernetes, { SERVER })
  await application.progress()

  kubernetes.apply(render({ cluster }))
  t.same(await kubernetes.rollOut('myelin'), [], 'scales to three primaries without a restart')
  await first.exec('myelin', 'register-context', '-c', 'orders', '-n', PODS.join())
  const all = [...PRIMARIES, `${backup.name}:PASSIVE_BACKUP`]
  await t.resolves(
    becomes('orders is replicated', () => members(first), { _admin: PRIMARIES, default: all, orders: all }),
    'replicates a later context to the backup node'
  )
  const acknowledged = await application.stop()
  await t.resolves(
    becomes('there is a backup', () => backup.exec('myelin', 'backup', 'list'), /scheduled.* current /),
    'takes scheduled backups'
  )
  // A passive backup may lag. This command succeeds only once the node has caught up.
  let attempt = 0
  const createBackup = () => backup.exec('myelin', 'backup', 'create', `manual-${attempt++}`)
  await becomes('the backup node has all events', createBackup, /^The backup .* is complete/)

  await Promise.all(PODS.map(name => kubernetes.deletePod(name, 0)))
  await becomes(
    'the second site has taken over',
    () => backup.exec('myelin', 'continue-alone', '--yes'),
    /now has the only replica/
  )
  applySecondSite({ primaries: { replicaCount: 1 } })
  await kubernetes.rollOut('myelin-dr')
  t.same(await kubernetes.rollOut('myelin-dr-backup'), [], 'leaves the survivor running')
  const primary = kubernetes.pod('myelin-dr-0')
  await primary.exec('myelin', 'set-node-role', '-n', primary.name, '-r', 'PRIMARY')
  await primary.exec('myelin', 'set-node-role', '-n', backup.name, '-r', 'PASSIVE_BACKUP')
  const both = ['myelin-dr-0:PRIMARY', 'myelin-dr-backup-0:PASSIVE_BACKUP']
  await becomes('the roles have changed', () => members(primary), {
    _admin: ['myelin-dr-0:PRIMARY'],
    default: both,
    orders: both
  })
  t.same(
    await application.read('myelin-dr.events-dr.svc.cluster.local:8124'),
    acknowledged,
    'serves all events from the second site after a failover'
  )
})

function secret(name: string, stringData: Labels): Manifest {
  return { kind: 'Secret', metadata: { name, namespace: 'events' }, stringData }
}

/** Fulfils the Certificate resources, as cert-manager does. Returns the certificate of the CA. */
function issueCertificates(kubernetes: TestKubernetes): string {
  const validity = { days: 90, nowMs: Date.now() }
  const ca = issueCertificate({ name: 'CA', hosts: [], use: 'authority', ...validity })
  for (const { metadata, spec } of kubernetes.list('Certificate')) {
    const request = { name: metadata.name, hosts: spec.dnsNames, use: 'node', ...validity } as const
    const { certificate, key } = issueCertificate(request, ca)
    kubernetes.apply([
      secret(spec.secretName, { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': ca.certificate })
    ])
  }
  return ca.certificate
}

/** Asks a pod without access control. A request is much cheaper to poll than a command. */
async function members(pod: Pod) {
  return rolesIn((await pod.get('http', 'http', { path: '/v1/public/context' })).body)
}

async function securedMembers(pod: Pod) {
  return rolesIn(await pod.exec('myelin', 'contexts', '-o', 'json'))
}

/** Returns the `node:role` pairs of each context, or `pending` while they are changing. */
function rolesIn(json: string): Record<string, string[] | 'pending'> {
  const contexts = JSON.parse(json) as ListedContext[]
  return Object.fromEntries(
    contexts.map(({ context, changePending, roles }) => [
      context,
      changePending ? 'pending' : roles.map(({ node, role }) => `${node}:${role}`).sort()
    ])
  )
}

async function registerApplication(pod: Pod, name: string, role: string): Promise<string> {
  const output = await pod.exec('myelin', 'register-application', '-a', name, '-r', role)
  return /AccessToken is: (\S+)/.exec(output)![1]!
}

/** Requests a pod's metrics as the ServiceMonitor describes. */
async function scrape(kubernetes: TestKubernetes, name: string): Promise<string> {
  const [{ scheme, port, path, authorization, tlsConfig }] =
    kubernetes.list('ServiceMonitor')[0]!.spec.endpoints
  const read = ({ name, key }: { name: string; key: string }) =>
    kubernetes.data('Secret', 'events', name)[key]!
  const { body } = await kubernetes.pod(name).get(scheme!, port, {
    path,
    servername: tlsConfig!.serverName,
    ca: read(tlsConfig!.ca.secret),
    headers: { authorization: `Bearer ${read(authorization!.credentials)}` }
  })
  return body
}
