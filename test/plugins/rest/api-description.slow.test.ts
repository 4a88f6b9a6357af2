import t from 'tap'
import { findViolation } from '../../../src/wire/http/find-violation.js'
import type { JsonSchema } from '../../../src/wire/index.js'
import { ServerProcess } from '../../support/server-process.js'
import { inject, serve } from './fixtures.js'
import { call, json } from './http-client.js'

interface Content {
  readonly content?: Record<string, { schema?: JsonSchema; example?: unknown }>
}

interface Described {
  readonly tags: string[]
  readonly requestBody?: Content
  readonly responses: Record<string, Content>
  readonly 'x-undescribed'?: true
}

t.test('every route has a description, with examples that match its schemas', async t => {
  const server = await ServerProcess.start({
    properties: {
      'axoniq.axonserver.accesscontrol.enabled': 'true',
      'axoniq.axonserver.devmode.enabled': 'true',
      'management.endpoint.health.probes.enabled': 'true',
      'server.servlet.context-path': '/store'
    }
  })
  t.teardown(async () => {
    await server.stop()
    await server.remove()
  })
  const { paths } = (await call(`${server.url}/store/internal/api-docs`)).body as {
    paths: Record<string, Record<string, Described>>
  }
  t.hasProps(paths, ['/', '/login', '/actuator/health', '/internal/raft/members/{group}'])
  const published = (await call(`${server.url}/store/v3/api-docs`)).body as { paths: object }
  t.same(
    Object.keys(published.paths)
      .filter(path => path.startsWith('/internal/'))
      .sort(),
    [
      'context/{context}/stepdown',
      'raft/applications',
      'raft/contexts',
      'raft/groups',
      'raft/members/{group}',
      'raft/status'
    ].map(path => `/internal/${path}`),
    "of the internal routes, the public document has only Axon Server's"
  )
  t.hasProps(paths, [...Object.keys(published.paths), '/internal/scrub', '/internal/dashboard/state'])
  const faults = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, described]) =>
      [...findProblems(path, described)].map(problem => `${method} ${path} ${problem}`)
    )
  )
  t.same(faults, [])
  const page = await call(`${server.url}/store/swagger-ui/index.html`, 'GET', {
    headers: { Accept: 'text/html' },
    redirect: 'manual'
  })
  t.equal(page.headers.get('location'), '../login')
  t.match(await call(`${server.url}/store/swagger-ui/swagger-ui-bundle.js.LICENSE.txt`), {
    status: 200,
    text: /MIT/
  })
  t.match(await call(`${server.url}/store/swagger-ui/..%2FTHIRD-PARTY-LICENSES.txt`), { status: 404 })
})

t.test('users and applications can be managed without the access-control plugin', async t => {
  const server = await ServerProcess.start({ properties: { 'myelin.plugins': '-access-control' } })
  t.teardown(() => server.remove())
  t.equal((await call(`${server.url}/v1/users`, 'POST', json({ userName: 'ann' }))).status, 200)
  t.strictSame((await call(`${server.url}/v1/public/applications`)).body, [])
})

t.test("the input of a plugin's route is validated against its description", async t => {
  let calls = 0
  const moon = {
    type: 'object',
    required: ['name'],
    properties: { name: { type: 'string' }, phase: { enum: ['new', 'full'] } }
  }
  const description = {
    summary: 'Add moons',
    parameters: [
      { name: 'limit', in: 'query', description: 'How many', schema: { type: 'integer', minimum: 1 } }
    ],
    body: { description: 'The moons', schema: { type: 'array', items: moon } },
    answers: {}
  } as const
  const app = await serve(t, [
    { method: 'POST', path: '/moons', operation: 'OPEN', description, handle: () => ({ json: ++calls }) }
  ])
  const post = (query: string, payload: string) =>
    inject(app, {
      method: 'POST',
      url: `/moons?${query}`,
      payload,
      headers: { 'content-type': 'application/json' }
    })
  for (const [query, payload, message] of [
    ['limit=0', '', "The parameter 'limit' must be an integer of at least 1"],
    ['limit=1&limit=0x1', '', "The parameter 'limit' must be an integer of at least 1"],
    ['', '{}', 'The request body must be an array'],
    ['', '[{}]', "In the request body, '[0].name' is missing: it must be a string"],
    ['', '[{"name":"Io","phase":2}]', "In the request body, '[0].phase' must be one of new, full"]
  ] as const)
    t.has(await post(query, payload), { status: 400, body: { message } })
  t.equal(calls, 0)
  t.equal((await post('limit=', '')).status, 200)
  t.equal((await post('limit=2', '[{"name":"Io","phase":null,"unknown":1}]')).status, 200)
})

function* findProblems(path: string, described: Described): Iterable<string> {
  if (described['x-undescribed']) yield 'has no description'
  if (path.startsWith('/internal/') !== described.tags.includes('Internal')) yield 'is in the wrong group'
  for (const { content = {} } of [described.requestBody ?? {}, ...Object.values(described.responses)]) {
    for (const [type, { schema = {}, example }] of Object.entries(content)) {
      if (!type.endsWith('json')) continue
      if (example === undefined) yield 'lacks an example'
      else if (findViolation(schema, example))
        yield `has an example that does not match its schema: ${JSON.stringify(example)}`
    }
  }
}
