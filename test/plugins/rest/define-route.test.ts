import t from 'tap'
import { openApiDocument } from '../../../plugins/rest/openapi/document.js'
import { defineRoute, Type } from '../../../src/plugin-api.js'
import { inject, serve } from './fixtures.js'

const COMMON = { method: 'POST', path: '/planets/:planet', operation: 'OPEN', summary: 'Add a moon' } as const
const ECHO = { 200: { description: 'The input', schema: Type.Unknown() } }

const typedRoute = defineRoute({
  ...COMMON,
  params: Type.Object({ planet: Type.Integer({ description: 'Position from the sun', examples: [5] }) }),
  query: Type.Object({
    by: Type.String(),
    limit: Type.Integer({ default: 10 }),
    dryRun: Type.Optional(Type.Boolean()),
    note: Type.Optional(Type.String())
  }),
  body: Type.Object({
    name: Type.String({ examples: ['Io'] }),
    craters: Type.Optional(Type.Array(Type.Object({ depth: Type.Optional(Type.Number()) })))
  }),
  responses: ECHO,
  handle: ({ params, query, body }) => ({ json: { params, query, body } })
})

const post = (url: string, payload: object) => ({ method: 'POST', url, payload }) as const

t.test('a handler receives converted parameters, defaults, and a body without nulls', async t => {
  const app = await serve(t, [typedRoute])
  const moon = { name: 'Io', craters: [{ depth: null }], unknown: null }
  t.strictSame((await inject(app, post('/planets/5?by=ann&dryRun=yes&other=1', moon))).body, {
    params: { planet: 5 },
    query: { by: 'ann', limit: 10, dryRun: true },
    body: { name: 'Io', craters: [{}], unknown: null }
  })
})

t.test('an empty parameter counts as absent, unless it is a plain string', async t => {
  const app = await serve(t, [typedRoute])
  const { body } = await inject(app, post('/planets/5?by=&limit=&dryRun=&note=&note=second', { name: 'Io' }))
  t.strictSame((body as { query: unknown }).query, { by: '', limit: 10, note: '' })
})

t.test('input that violates a schema is rejected', async t => {
  const app = await serve(t, [typedRoute])
  for (const [url, payload, message] of [
    ['/planets/x?by=ann', { name: 'Io' }, "The parameter 'planet' must be an integer"],
    ['/planets/5', { name: 'Io' }, "Required request parameter 'by' is missing."],
    ['/planets/5?by=ann', { name: null }, "In the request body, 'name' must be a string"]
  ] as const)
    t.has(await inject(app, post(url, payload)), { status: 400, body: { message } })
})

t.test('plain JSON Schema works in place of Type', async t => {
  const route = defineRoute({
    ...COMMON,
    query: { type: 'object', required: ['limit'], properties: { limit: { type: 'integer' } } },
    responses: ECHO,
    handle: ({ params, query }) => ({ json: [params, query] })
  })
  const app = await serve(t, [route])
  t.strictSame((await inject(app, post('/planets/5?limit=2', {}))).body, [{ planet: '5' }, { limit: 2 }])
  t.equal((await inject(app, post('/planets/5', {}))).status, 400)
})

t.test('the same schemas appear in the OpenAPI document', async t => {
  const document = openApiDocument([typedRoute], { product: 'Product', version: '1', root: '..' })
  const { parameters, requestBody } = JSON.parse(JSON.stringify(document)).paths['/planets/{planet}'].post
  t.strictSame(parameters.slice(0, 3), [
    {
      name: 'planet',
      in: 'path',
      description: 'Position from the sun',
      schema: { type: 'integer' },
      example: 5,
      required: true
    },
    { name: 'by', in: 'query', description: '', schema: { type: 'string' }, required: true },
    { name: 'limit', in: 'query', description: '', schema: { type: 'integer', default: 10 } }
  ])
  t.strictSame(requestBody.content['application/json'].example, { name: 'Io', craters: [{ depth: 0 }] })
})

// The compiler verifies that handlers are checked against their schemas.
const COUNTER = {
  ...COMMON,
  query: Type.Object({ limit: Type.Optional(Type.Integer()) }),
  responses: { 200: { description: 'A count', schema: Type.Object({ count: Type.Integer() }) } }
}
// @ts-expect-error: the response lacks `count`.
defineRoute({ ...COUNTER, handle: () => ({ json: { total: 1 } }) })
// @ts-expect-error: `limit` may be undefined.
defineRoute({ ...COUNTER, handle: ({ query }) => ({ json: { count: query.limit } }) })
// @ts-expect-error: there is no such parameter.
defineRoute({ ...COUNTER, handle: ({ query }) => ({ status: query.status }) })
