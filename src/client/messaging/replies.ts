/** Converts between the results and errors of handlers and the responses of the protocol. */
import type { ErrorMessage, SerializedObject } from '../../wire/generated/common.js'
import type { QueryResponse } from '../../wire/generated/query.js'
import type { Session } from '../calls/session.js'
import { toWellFormed } from '../check.js'
import {
  ClosedError,
  ConflictError,
  HandlerError,
  hasCode,
  type MyelinError,
  Rejection,
  reasonOf,
  serverError,
  UnavailableError
} from '../errors.js'
import { DEFAULT_VERSION, decodeData, encodeData } from '../messages.js'

/** The `location` of the errors that the server generates. It has some codes in common with handlers. */
const SERVER_LOCATION = 'AxonServer'
/** With this type, Axon Framework 4 deserializes any JSON value. */
export const DEFAULT_RESULT_TYPE = 'java.lang.Object'
/** The type by which Axon Framework recognizes a null result. */
const EMPTY_TYPE = 'empty'
const ERROR_CHARACTERS_MAX = 4000
/** Axon Framework reads the code of a rejection as non-transient, and AXONIQ-4004 as a concurrency exception. */
const CODES = {
  // A command's handler may have had an effect before it ran into the outage.
  command: { rejection: 'AXONIQ-4005', outage: 'AXONIQ-10003', conflict: 'AXONIQ-4004', bug: 'AXONIQ-4002' },
  query: { rejection: 'AXONIQ-5003', outage: 'AXONIQ-5002', conflict: 'AXONIQ-5001', bug: 'AXONIQ-5001' }
}
/** The codes with which a client says that it is overloaded, has no such handler, has reconnected, or ran into an outage. */
const OUTAGE_CODES = ['AXONIQ-1900', 'AXONIQ-4000', 'AXONIQ-4001', 'AXONIQ-5000', 'AXONIQ-5002']
/** The errors of other handlers, whose own clients have reported them. */
const received = new WeakSet<object>()

/** A `CommandResponse` has the same fields as a `QueryResponse`. */
export type Response = QueryResponse

export function toPayload(type: string, result: unknown): SerializedObject {
  const data = encodeData('The result', result)
  return result === undefined
    ? { type: EMPTY_TYPE, revision: '', data }
    : { type, revision: DEFAULT_VERSION, data }
}

export function toResponse(
  session: Session,
  requestIdentifier: string,
  payload?: SerializedObject
): Response {
  return {
    messageIdentifier: session.options.randomId(),
    requestIdentifier,
    payload,
    errorCode: '',
    errorMessage: undefined,
    metaData: {},
    processingInstructions: []
  }
}

/** Describes what a handler has thrown, and passes a bug to `onError`, because the stack trace stays in this process. */
export function toFailure(
  session: Session,
  request: { readonly kind: 'command' | 'query'; readonly id: string; readonly type: string },
  error: unknown
): Response {
  const { kind, id, type } = request
  const outcome = outcomeOf(error)
  let details = error instanceof HandlerError ? error.data : undefined
  if (error instanceof Rejection)
    details = { code: error.code, data: error.data, statusCode: error.statusCode }
  // AXONIQ-4005 means that another attempt of the command has been applied.
  if (outcome === 'bug' && !received.has(Object(error)) && !hasCode(error, 'AXONIQ-4005')) {
    const advice = error instanceof HandlerError ? '. To refuse a request, throw a Rejection' : ''
    const message = `The handler of the ${kind} ${type} failed: ${reasonOf(error)}${advice}`
    session.report(new HandlerError(message, { cause: error }))
  }
  try {
    const payload = details === undefined ? undefined : toPayload(DEFAULT_RESULT_TYPE, details)
    return { ...toErrorResponse(session, id, CODES[kind][outcome], error), payload }
  } catch (invalidData) {
    return toFailure(session, request, invalidData)
  }
}

function outcomeOf(error: unknown): keyof typeof CODES.command {
  if (error instanceof Rejection) return 'rejection'
  if (error instanceof UnavailableError || error instanceof ClosedError) return 'outage'
  const isNestedConflict = error instanceof HandlerError && error.code === CODES.command.conflict
  return error instanceof ConflictError || isNestedConflict ? 'conflict' : 'bug'
}

export function toErrorResponse(session: Session, id: string, errorCode: string, error: unknown): Response {
  const errorMessage = toErrorMessage(session, errorCode, session.describe(error))
  return { ...toResponse(session, id), errorCode, errorMessage }
}

export function toErrorMessage(session: Session, errorCode: string, text: string): ErrorMessage {
  const message = text.slice(0, ERROR_CHARACTERS_MAX)
  return { message, location: session.options.clientId, details: [message], errorCode }
}

/** Returns the error in a response, if it has one. */
export function errorIn(
  response: Pick<Response, 'errorCode' | 'errorMessage'> & { readonly payload?: SerializedObject | undefined }
): MyelinError | undefined {
  const { errorCode, errorMessage, payload } = response
  if (errorCode === '' && errorMessage === undefined) return undefined
  const code = errorCode || 'AXONIQ-0001'
  const message = errorMessage?.message || `The message failed with ${code}`
  if (errorMessage?.location === SERVER_LOCATION || OUTAGE_CODES.includes(code))
    return serverError(code, message)
  const details = payload && decodeData(payload.data)
  const error = rejectionIn(details, message) ?? new HandlerError(message, { code, data: details })
  received.add(error)
  return error
}

/** Only details with a `code` make a rejection. Axon Framework's error codes do not tell a business exception from a bug. */
function rejectionIn(details: unknown, message: string): Rejection | undefined {
  if (typeof Object(details).code !== 'string') return undefined
  const { code, statusCode, ...rest } = Object(details)
  if (code === '') return undefined
  // A Java exception has its data beside the code.
  const data = Object.keys(rest).every(key => key === 'data') ? rest.data : rest
  const isValid = Number.isInteger(statusCode) && statusCode >= 400 && statusCode < 500
  return new Rejection(toWellFormed(code), data, { message, statusCode: isValid ? statusCode : undefined })
}
