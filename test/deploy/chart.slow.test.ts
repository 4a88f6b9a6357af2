import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parse } from 'yaml'
import { parseSchedule } from '../../plugins/add-ons/backup/backup-schedule.js'
import { missingProgram } from '../support/client-checks.js'
import { PROPERTY_TABLE } from '../support/declarations.js'
import { repository } from '../support/repository.js'
import { CHART, helm, type Manifest, ofKind, render, selects } from './manifests.js'

const options = { skip: missingProgram('helm') ?? false }
const read = (path: string) => readFileSync(join(repository, path), 'utf8')
const names = (manifests: Manifest[]) =>
  manifests.map(({ kind, metadata }) => `${kind}/${metadata.name}`).sort()
const properties = (manifests: Manifest[]) =>
  parse(ofKind(manifests, 'ConfigMap')[0]!.data['axonserver.yml']!)

const accessControl = { enabled: true, existingSecret: 'tokens' }
const backupKey = { existingSecret: 'backup' }
const inBucket = { backups: { destination: 's3://backups' } }
const EVERYTHING = {
  accessControl,
  backupKey,
  tls: { enabled: true, clientAuth: 'require', certManager: { issuerRef: { name: 'ca' } } },
  backupNodes: { replicaCount: 2, role: 'ACTIVE_BACKUP' },
  service: { type: 'LoadBalancer' },
  serviceAccount: { create: true, annotations: { role: 'backups' } },
  networkPolicy: { enabled: true, monitoring: [{ namespaceSelector: {} }] },
  topologySpreadConstraints: [{ topologyKey: 'zone', maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }],
  commonLabels: { team: 'shop', 'app.kubernetes.io/name': 'other', 'app.kubernetes.io/component': 'other' },
  restore: { from: 's3://backups/scheduled', latest: true, allowDeletedEvents: true, allowUnsealed: true },
  monitoring: {
    serviceMonitor: { enabled: true, tokenSecret: 'prometheus' },
    prometheusRule: { enabled: true }
  }
}

t.test('the chart passes the linter, as do the values in the guide', options, async t => {
  const guide = [...read('docs/how-to/run-on-kubernetes.md').matchAll(/^( *)```yaml\n(.*?)^\1```/gms)]
  t.ok(guide.length >= 4)
  for (const values of [{}, EVERYTHING, ...guide.map(([, , text]) => parse(text!))])
    t.match(helm(['lint', '--strict', CHART], values), /0 chart\(s\) failed/)
})

t.test('unsafe values are refused', options, async t => {
  const volatile = { persistence: { enabled: false } }
  const cases: [object, RegExp][] = [
    [{ primaries: volatile }, /primaries.persistence.enabled/],
    [
      { primaries: { ...volatile, replicaCount: 1 }, backupNodes: { replicaCount: 1 } },
      /persistence.enabled/
    ],
    [{ backupNodes: { ...volatile, replicaCount: 1 } }, /backupNodes.persistence.enabled/],
    [{ primaries: { replicaCount: 2 } }, /primaries.replicaCount/],
    [{ primaries: { replicaCount: 0 }, backupNodes: { replicaCount: 1 } }, /cluster.join/],
    [{ backupNodes: { replicaCount: 1, role: 'ACTIVE_BACKUP' } }, /backupNodes.replicaCount/],
    [{ accessControl: { enabled: true } }, /accessControl.existingSecret/],
    [{ accessControl: { existingSecret: 'tokens' } }, /accessControl.enabled/],
    [{ tls: { enabled: true } }, /tls.existingSecret/],
    [{ tls: { existingSecret: 'tls' } }, /tls.existingSecret/],
    [{ tls: { enabled: true, existingSecret: 'tls', clientAuth: 'require' } }, /accessControl.enabled/],
    [{ accessControl, service: { type: 'LoadBalancer' } }, /tls.enabled/],
    [{ accessControl, monitoring: { serviceMonitor: { enabled: true } } }, /tokenSecret/],
    [{ podSecurityContext: { runAsUser: 0 } }, /runAsUser/],
    [{ image: { tag: 'latest' } }, /image.tag/],
    [{ replicaCount: 3 }, /replicaCount.* not allowed/],
    [{ cluster: { dcbContexts: ['orders'] } }, /add it to cluster.contexts/],
    [{ properties: { 'axoniq.axonserver.standalone': true } }, /controls the property/],
    [{ properties: { 'myelin.autocluster.requireAllPeers': false } }, /controls the property/],
    [{ properties: { 'myelin.cluster.continue-alone': 'id' } }, /every pod would recover/],
    [{ extraEnv: [{ name: 'MYELIN_CLUSTER_CONTINUE_ALONE', value: 'id' }] }, /every pod would recover/],
    [{ extraEnv: [{ name: 'AXONIQ_AXONSERVER_EVENT_STORAGE', value: '/tmp' }] }, /controls the property/],
    [{ backupNodes: { replicaCount: 1, backups: { schedule: 'daily' } } }, /backupNodes.backups.schedule/],
    [{ properties: { 'myelin.backup.schedule': '0 24 * * *' } }, /properties.myelin.backup.schedule/],
    [{ primaries: { backups: { enabled: true, timeZone: 'Berlin' } } }, /time zone "Berlin" is unknown/],
    [{ primaries: { backups: { destination: 's3://key:secret@bucket' } } }, /backups.destination/],
    [{ primaries: { backups: { destination: 's3://bucket/../other' } } }, /backups.destination/],
    [{ restore: { from: 's3://bucket/backup/manifest' } }, /restore.from/],
    [{ restore: { from: 's3://bucket//backup' } }, /restore.from/],
    [
      { restore: { from: '/backup' }, cluster: { podManagementPolicy: 'OrderedReady' } },
      /podManagementPolicy/
    ],
    [{ restore: { from: '/backup' }, cluster: { join: 'other' } }, /cluster.join/],
    [{ restore: { latest: true } }, /restore.from/],
    [{ networkPolicy: { enabled: true }, cluster: { join: 'other' } }, /networkPolicy.peers/],
    [{ ...EVERYTHING, networkPolicy: { enabled: true } }, /networkPolicy.monitoring/],
    [{ fullnameOverride: 'a'.repeat(46) }, /at most 45/]
  ]
  for (const [values, message] of cases) t.throws(() => render(values), message, JSON.stringify(values))
})

t.test('the secret properties are refused, unless they come from the environment', options, async t => {
  const secrets = PROPERTY_TABLE.filter(({ sensitive }) => sensitive).map(({ name }) => name)
  // The linter enforces only the schema. Its message may reach a build log, so it must not quote the value.
  for (const name of [...secrets, 'my.adminToken', 'SPRING_DATASOURCE_URL', 'AWS_SECRET_ACCESS_KEY'])
    t.throws(
      () => helm(['lint', CHART], { properties: { [name]: 'hunter2' } }),
      /^(?!.*hunter2).*EXTRA_ENV/s,
      name
    )
  const similar = PROPERTY_TABLE.filter(
    ({ name, sensitive }) => !sensitive && /token|password|secret/.test(name)
  )
  const allowed = { ...Object.fromEntries(similar.map(({ name }) => [name, 'x'])), 'my.token': `\${TOKEN}` }
  t.has(properties(render({ properties: allowed })), allowed)
})

t.test('a new release with a bucket needs a backup key, unless it opts out', options, async t => {
  const restore = { from: 's3://backups/monday' }
  const fromSecret = { valueFrom: { secretKeyRef: { name: 'own', key: 'key' } } }
  const choices = [
    { backupKey },
    { extraEnv: [{ name: 'MYELIN_BACKUP_KEY', ...fromSecret }] },
    { properties: { 'myelin.backup.allow-unsealed': true } }
  ]
  for (const values of [
    { primaries: inBucket },
    { backupNodes: { ...inBucket, replicaCount: 1 } },
    { restore }
  ]) {
    t.throws(() => render(values), /s3:.* need a backup key.*backupKey.existingSecret/)
    for (const choice of choices) t.doesNotThrow(() => render({ ...values, ...choice }))
  }
  const unsealed = { restore: { ...restore, allowUnsealed: true } }
  for (const values of [unsealed, { restore: { from: '/backup' } }, { backupNodes: inBucket }])
    t.doesNotThrow(() => render(values), JSON.stringify(values))
  for (const values of [
    { primaries: inBucket, ...unsealed },
    { primaries: inBucket, properties: { 'myelin.backup.allow-unsealed': 'false' } },
    { properties: { 'myelin.backup.destination': 's3://backups' } }
  ])
    t.throws(() => render(values), /need a backup key/, JSON.stringify(values))
})

t.test('a release of 0.5 is upgraded with its values', options, async t => {
  // With --reuse-values, the values that the earlier chart lacks have no defaults. A null has the same effect.
  const backups = { ...inBucket.backups, keepHourly: null, keepDaily: null, keepMonthly: null }
  const restore = { from: 's3://backups/monday' }
  for (const values of [
    { primaries: inBucket, restore },
    { primaries: { backups }, restore: { ...restore, allowUnsealed: null }, backupKey: null }
  ]) {
    const manifests = render(values, 'myelin', 'events', '--is-upgrade')
    t.equal(properties(manifests)['myelin.backup.destination'], 's3://backups')
    t.notMatch(JSON.stringify(manifests), /unsealed|BACKUP_KEY|keep-|null/)
  }
})

t.test('every container gets the backup keys from their secret', options, async t => {
  const containers = ofKind(render(EVERYTHING), 'StatefulSet').flatMap(({ spec: { template } }) => [
    ...template.spec.containers,
    ...(template.spec.initContainers ?? [])
  ])
  t.equal(containers.length, 3)
  for (const { env } of containers)
    t.same(
      env!
        .filter(({ name }) => name.startsWith('MYELIN_BACKUP'))
        .map(({ name, valueFrom }) => [name, valueFrom!.secretKeyRef]),
      [
        ['MYELIN_BACKUP_KEY', { name: 'backup', key: 'backup-key' }],
        ['MYELIN_BACKUP_FORMER_KEYS', { name: 'backup', key: 'former-backup-keys', optional: true }]
      ]
    )
})

t.test('a schedule can retain hourly, daily and monthly backups', options, async t => {
  const backups = { enabled: true, keepHourly: 24, keepDaily: 7, keepMonthly: 12 }
  t.has(properties(render({ primaries: { backups } })), {
    'myelin.backup.keep-hourly': 24,
    'myelin.backup.keep-daily': 7,
    'myelin.backup.keep-monthly': 12
  })
})

t.test('the chart and the node agree on schedules', options, async t => {
  const checks = [
    (schedule: string) => parseSchedule(schedule, Date.now()),
    (schedule: string) =>
      render({ backupKey, primaries: { backups: { destination: 's3://backups', schedule } } })
  ]
  const valid = ['@daily', '*/60 08 1-5/2,23 * JAN-dec FRI-SUN', '0 0 29 2 *', '0 0 31 2,3 *']
  const invalid = [
    '@reboot',
    '60 * * * *',
    '0 5-1 * * *',
    '0 0 0 * *',
    '*/0 * * * *',
    '0 */25 * * *',
    '5/10 * * * *',
    '0 0 * mon *',
    '0 0 * * */mon',
    '0 0 31 2-4/2 *'
  ]
  for (const check of checks) {
    for (const schedule of valid) t.doesNotThrow(() => check(schedule), schedule)
    for (const schedule of invalid) t.throws(() => check(schedule), /is invalid|backups.schedule/, schedule)
  }
})

t.test('the chart adapts to its platform', options, async t => {
  const manifests = render({ ...EVERYTHING, podSecurityContext: { enabled: false } })
  const sets = ofKind(manifests, 'StatefulSet')
  t.notMatch(JSON.stringify(manifests), /"(runAsUser|runAsGroup|fsGroup|other)"/)
  t.ok([...manifests, ...sets.map(({ spec }) => spec.template)].every(one => selects({ team: 'shop' }, one)))
  t.has(ofKind(manifests, 'ServiceAccount')[0]!.metadata, {
    name: 'myelin',
    annotations: { role: 'backups' }
  })
  const { podSelector, ingress } = ofKind(manifests, 'NetworkPolicy')[0]!.spec
  for (const { spec } of sets) {
    t.ok(selects(podSelector.matchLabels, spec.template))
    t.has(spec.template.spec, {
      serviceAccountName: 'myelin',
      topologySpreadConstraints: [{ topologyKey: 'zone', labelSelector: spec.selector }]
    })
  }
  t.same(ingress, [
    { from: [{ podSelector }] },
    { from: [{ podSelector: {} }], ports: [{ port: 8024 }, { port: 8124 }] },
    { from: [{ namespaceSelector: {} }], ports: [{ port: 8081 }] }
  ])
})

t.test('during a restore, no pod bootstraps an empty cluster', options, async t => {
  const manifests = render(EVERYTHING)
  t.equal(properties(manifests)['myelin.autocluster.require-restore'], true)
  t.same(
    ofKind(manifests, 'StatefulSet').map(({ spec }) =>
      spec.template.spec.initContainers?.[0].args?.join(' ')
    ),
    [
      'backup restore s3://backups/scheduled --bootstrap --latest --allow-incomplete --allow-unsealed',
      undefined
    ]
  )
})

t.test('a single node may run without a volume, and has no disruption budget', options, async t => {
  const manifests = render({ primaries: { replicaCount: 1, persistence: { enabled: false } } }, 'test')
  t.same(names(manifests), [
    'ConfigMap/test-myelin',
    'Service/test-myelin',
    'Service/test-myelin-nodes',
    'StatefulSet/test-myelin'
  ])
  t.match(ofKind(manifests, 'StatefulSet')[0]!.spec, {
    volumeClaimTemplates: undefined,
    template: { spec: { volumes: [{ name: 'data', emptyDir: {} }] } }
  })
})

t.test('each selector matches the right pods, which are restricted and spread', options, async t => {
  const manifests = render({ ...EVERYTHING, podLabels: { 'app.kubernetes.io/component': 'other' } })
  const sets = ofKind(manifests, 'StatefulSet')
  const selected = (selector: Record<string, string>) =>
    sets.filter(({ spec }) => selects(selector, spec.template)).map(({ metadata }) => metadata.name)
  for (const { metadata, spec } of [...sets, ...ofKind(manifests, 'PodDisruptionBudget')])
    t.same(selected(spec.selector.matchLabels), [metadata.name])
  const services = ofKind(manifests, 'Service')
  t.same(Object.fromEntries(services.map(({ metadata, spec }) => [metadata.name, selected(spec.selector)])), {
    myelin: ['myelin'],
    'myelin-nodes': ['myelin', 'myelin-backup']
  })
  const { selector, endpoints } = ofKind(manifests, 'ServiceMonitor')[0]!.spec
  t.same(names(services.filter(service => selects(selector.matchLabels, service))), ['Service/myelin-nodes'])
  t.match(endpoints[0].relabelings[0], { targetLabel: 'job', replacement: /^myelin/ })
  for (const { spec } of sets)
    t.match(spec.template.spec, {
      securityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
      affinity: {
        podAntiAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'kubernetes.io/hostname' }]
        }
      },
      containers: [
        {
          image: `myelin:${JSON.parse(read('package.json')).version}`,
          securityContext: {
            allowPrivilegeEscalation: false,
            readOnlyRootFilesystem: true,
            capabilities: { drop: ['ALL'] }
          }
        }
      ]
    })
})

t.test('the peers are all nodes of the cluster', options, async t => {
  const values = { backupNodes: { replicaCount: 1 }, cluster: { extraPeers: ['remote.example.com:9224'] } }
  t.same(properties(render(values))['myelin.autocluster.peers'].split(','), [
    ...['0', '1', '2', 'backup-0'].map(pod => `myelin-${pod}.myelin-nodes.events.svc.cluster.local`),
    'remote.example.com:9224'
  ])
})

t.test('a pod that is cut off stops a rollout, unless pods start in order', options, async t => {
  const requiresCluster = (podManagementPolicy: string) =>
    properties(render({ cluster: { podManagementPolicy } }))['myelin.readiness.require-cluster']
  t.same(['Parallel', 'OrderedReady'].map(requiresCluster), [true, false])
})

t.test('properties keep their values', options, async t => {
  const own = { 'info.app.name': 'a: "b" \\ é\n#', 'myelin.metrics.series-max': 20_000_000 }
  t.has(properties(render({ properties: own })), own)
})

t.test('the alert rules are those of deploy/monitoring', options, async t => {
  const rules = (runbookBaseUrl: string) =>
    ofKind(
      render({ monitoring: { prometheusRule: { enabled: true, runbookBaseUrl } } }),
      'PrometheusRule'
    )[0]!
  const alerts = read('deploy/monitoring/alerts.yml')
  t.strictSame(rules('').spec, parse(alerts))
  t.strictSame(
    rules('https://example.com/').spec,
    parse(alerts.replaceAll('runbook: "docs/', 'runbook: "https://example.com/docs/'))
  )
})
