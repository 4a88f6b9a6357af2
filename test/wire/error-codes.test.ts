import t from 'tap'
import { toCallStatus } from '../../src/wire/grpc/index.js'
import {
  ERROR_CODES,
  GrpcStatus,
  isErrorCode,
  MalformedMessageError,
  ServerError
} from '../../src/wire/index.js'

t.test('every error code says what happened and what to do', async t => {
  const entries = Object.entries(ERROR_CODES)
  t.equal(entries.length, 89)
  for (const [code, { name, httpStatus, summary, remedy }] of entries) {
    t.match(code, /^AXONIQ-\d{4,5}$/)
    t.match(name, /^[A-Z_]+$/)
    t.ok(httpStatus >= 202 && httpStatus < 600, code)
    t.match(summary, /^[A-Z].*\.$/, code)
    t.match(remedy, /^[A-Z].*\.$/, code)
  }
  t.equal(new Set(entries.map(([, { name }]) => name)).size, entries.length, 'names are unique')
})

t.test('the codes that clients react to have the expected gRPC statuses', async t => {
  t.equal(ERROR_CODES['AXONIQ-2000'].grpcStatus, GrpcStatus.OUT_OF_RANGE)
  t.equal(ERROR_CODES['AXONIQ-1000'].grpcStatus, GrpcStatus.PERMISSION_DENIED)
  t.equal(ERROR_CODES['AXONIQ-1302'].grpcStatus, GrpcStatus.NOT_FOUND)
  t.equal(ERROR_CODES['AXONIQ-1400'].grpcStatus, GrpcStatus.UNAVAILABLE)
  t.equal(ERROR_CODES['AXONIQ-1900'].grpcStatus, GrpcStatus.RESOURCE_EXHAUSTED)
})

t.test('only known codes are recognized', async t => {
  t.ok(isErrorCode('AXONIQ-4000'))
  t.notOk(isErrorCode('AXONIQ-9999'))
  t.notOk(isErrorCode('toString'))
})

t.test('an error maps to its gRPC status and a description that starts with the code', async t => {
  t.strictSame(toCallStatus(new ServerError('AXONIQ-2000', 'Expected 4, got 7')), {
    status: GrpcStatus.OUT_OF_RANGE,
    description: '[AXONIQ-2000] Expected 4, got 7',
    errorCode: 'AXONIQ-2000'
  })
})

t.test('errors without a code are reported as AXONIQ-0001, including malformed messages', async t => {
  const cancelled = { status: GrpcStatus.CANCELLED, errorCode: 'AXONIQ-0001' }
  t.strictSame(toCallStatus(new Error('disk')), { ...cancelled, description: 'disk' })
  t.strictSame(toCallStatus('words'), { ...cancelled, description: 'words' })
  t.match(toCallStatus(new MalformedMessageError('a varint is truncated', 3, 7)), {
    ...cancelled,
    description: 'The message is malformed: a varint is truncated (field 3, byte 7)'
  })
})

t.test('truncates a long description to fit in the trailers', async t => {
  const { description } = toCallStatus(new Error('x'.repeat(100_000)))
  t.equal(description.length, 700)
  t.ok(description.endsWith('…'))
})

t.test('errors from a copy of the package that a plugin bundles count as a ServerError', async t => {
  const copy = await import(new URL('../../src/wire/server-error.js?copy', import.meta.url).href)
  t.not(copy.ServerError, ServerError)
  const error = new copy.ServerError('AXONIQ-2000', 'taken')
  t.equal(toCallStatus(error).errorCode, 'AXONIQ-2000')
  t.equal(error[Symbol.for('myelin:ServerError')], true, 'every release uses the same brand')
})
