import { connect } from 'node:http2'
import t from 'tap'
import type { HealthReport } from '../../../src/cluster/index.js'
import { wrapMessage } from '../../../src/wire/index.js'
import { listRpcs } from '../../hostile/support/reflection.js'
import { startTenantLoad } from '../../monitoring/tenant-load.js'
import { exchange } from '../../plugins/grpc/fixture.js'
import { BytesClient } from '../../support/bytes-client.js'
import { ServerProcess } from '../../support/server-process.js'
import { until } from '../../support/until.js'

const ADMIN_TOKEN = 'the-token-of-the-operators'
const TENANT_TOKEN = 'the-token-of-the-tenant'
/** Every name of the tenant matches this, here and in `startTenantLoad`. */
const TENANT_NAMES =
  /secret(Context|Group|Application|User|Client|Component|Processor|Store|Error|Stream|Command|Query|Unhandled)/gi
/** Two names of the same length, of which only the first exists. */
const [CONTEXT, ABSENT] = ['secretContext', 'absentContext']

t.test('no route or rpc reveals a tenant to a caller without a token', { timeout: 180_000 }, async t => {
  const server = await ServerProcess.start({
    properties: {
      'axoniq.axonserver.accesscontrol.enabled': 'true',
      'axoniq.axonserver.accesscontrol.admin-token': ADMIN_TOKEN,
      'axoniq.axonserver.name': 'node',
      'axoniq.axonserver.autocluster.contexts': CONTEXT,
      'axoniq.axonserver.devmode.enabled': 'true',
      'management.endpoints.web.exposure.include': '*',
      'myelin.backup.age-max': '1d'
    }
  })
  t.teardown(() => server.remove())
  const administer = async <Json>(method: string, path: string, body?: object) => {
    const headers = { 'AxonIQ-Access-Token': ADMIN_TOKEN, 'Content-Type': 'application/json' }
    const response = await fetch(server.url + path, { method, headers, body: JSON.stringify(body) })
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
    return (method === 'GET' ? response.json() : response.text()) as Promise<Json>
  }
  await administer('POST', '/v1/replicationgroups', {
    name: 'secretGroup',
    roles: [{ node: 'node', role: 'PRIMARY' }]
  })
  await administer('POST', '/v1/context', {
    context: CONTEXT,
    replicationGroup: 'secretGroup',
    metaData: { 'storage.quota': '1KB' }
  })
  await administer('POST', '/v1/applications', {
    name: 'secretApplication',
    token: TENANT_TOKEN,
    roles: [{ context: CONTEXT, roles: ['USE_CONTEXT'] }]
  })
  await administer('POST', '/v1/users', {
    userName: 'secretUser',
    password: 'password',
    roles: [`MONITOR@${CONTEXT}`]
  })
  await fetch(`${server.url}/login`, {
    method: 'POST',
    redirect: 'manual',
    body: new URLSearchParams({ username: 'secretUser', password: 'password' })
  })
  await administer('GET', `/v1/public/status?context=${CONTEXT}`)
  const stopLoad = startTenantLoad(server.address, CONTEXT, TENANT_TOKEN)
  t.teardown(stopLoad)
  await until('there are findings about the tenant', async () => {
    const { findings } = await administer<HealthReport>('GET', '/v1/public/health-report')
    return ['quotaLow', 'processorFailing', 'backupOverdue'].every(kind =>
      findings.some(one => one.kind === kind)
    )
  })
  const { components } = await administer<{ components: object }>('GET', '/actuator/health')
  const { names: metrics } = await administer<{ names: string[] }>('GET', '/actuator/metrics')
  t.ok(JSON.stringify(components).match(TENANT_NAMES), 'an administrator sees the names')

  await t.test('HTTP', async t => {
    const { paths } = await administer<{ paths: Record<string, object> }>('GET', '/internal/api-docs')
    const request = async (method: string, path: string, headers: Record<string, string> = {}) => {
      const response = await fetch(server.url + path, { method, headers, redirect: 'manual' })
      const shown = [...response.headers].filter(([name]) => name !== 'date')
      return { status: response.status, text: `${shown.join('\n')}\n${await response.text()}` }
    }
    const leaks: string[] = []
    let open = 0
    for (const [template, methods] of Object.entries({ ...paths, '/no/such/{route}': { get: {} } }))
      for (const method of Object.keys(methods).map(name => name.toUpperCase())) {
        const fill = (value: string) => template.replace(/\{[^}]+\}/g, value)
        const values = template.includes('/health/{')
          ? Object.keys(components)
          : template.includes('/metrics/{')
            ? metrics
            : ['default']
        const variants =
          values.length > 1 ? [{}] : [{}, { Accept: 'text/html' }, { 'AxonIQ-Access-Token': 'wrong' }]
        // Concurrent requests share one collection of the metrics.
        const paths = values.map(fill)
        while (paths.length > 0)
          await Promise.all(
            paths.splice(0, 50).flatMap(path =>
              variants.map(async headers => {
                const { status, text } = await request(method, path, headers)
                if (status === 200) open++
                leaks.push(
                  ...new Set(text.match(TENANT_NAMES)?.map(name => `${method} ${path} names ${name}`))
                )
              })
            )
          )
        // A caller who guesses a name must not be able to confirm it.
        const guess = async (name: string) => {
          const path = template.includes('/metrics/{') ? fill('myelin.context.storage.used') : fill(name)
          const { status, text } = await request(method, `${path}?context=${name}&tag=context:${name}`, {
            'AxonIQ-Context': name
          })
          return status < 400
            ? status
            : `${status} ${text.replaceAll(name, 'NAME').replace(/"timestamp":\d+/, '')}`
        }
        if ((await guess(CONTEXT)) !== (await guess(ABSENT)))
          leaks.push(`${method} ${template} confirms the context`)
      }
    t.ok(open > metrics.length, `${open} requests needed no token`)
    t.same(leaks, [])
  })

  await t.test('gRPC', async t => {
    const client = new BytesClient(server.address, undefined, { token: ADMIN_TOKEN })
    const session = connect(`http://${server.address}`)
    t.teardown(() => {
      client.close()
      session.destroy()
    })
    // Watch never ends, and sends the same message as Check.
    const rpcs = (await listRpcs(client)).filter(({ path }) => path !== '/grpc.health.v1.Health/Watch')
    t.ok(rpcs.length > 40, `${rpcs.length} methods`)
    const call = async (path: string, context: string) => {
      const request = context === 'default' ? Buffer.alloc(0) : wrapMessage(1, Buffer.from(context))
      const { messages, status, text } = await exchange(session, path, [request], {
        'axoniq-context': context
      })
      return `${status} ${text} ${messages.join()}`.replaceAll(context, 'NAME')
    }
    const leaks: string[] = []
    for (const { path } of rpcs) {
      if ((await call(path, 'default')).match(TENANT_NAMES)) leaks.push(`${path} names the tenant`)
      if ((await call(path, CONTEXT)) !== (await call(path, ABSENT)))
        leaks.push(`${path} confirms the context`)
    }
    t.same(leaks, [])
  })
})
