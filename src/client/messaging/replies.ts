/** Converts between the results and errors of handlers and the responses of the protocol. */
import type { ErrorMessage, SerializedObject } from '../../wire/generated/common.js'
import type { QueryResponse } from '../../wire/generated/query.js'
import type { Session } from '../calls/session.js'
import { HandlerError, MyelinError } from '../errors.js'
import { DEFAULT_VERSION, decodeData, encodeData } from '../messages.js'

/** The `location` of the errors that the server generates. It has some codes in common with handlers. */
const SERVER_LOCATION = 'AxonServer'
/** With this type, Axon Framework 4 deserializes any JSON value. */
export const DEFAULT_RESULT_TYPE = 'java.lang.Object'
/** The type by which Axon Framework recognizes a null result. */
const EMPTY_TYPE = 'empty'
const ERROR_CHARACTERS_MAX = 4000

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

/** Describes what a handler has thrown. The stack trace stays in this process. */
export function toErrorResponse(
  session: Session,
  requestId: string,
  errorCode: string,
  error: unknown
): Response {
  let payload: SerializedObject | undefined
  try {
    if (error instanceof HandlerError && error.data !== undefined)
      payload = toPayload(DEFAULT_RESULT_TYPE, error.data)
  } catch (invalidData) {
    return toErrorResponse(session, requestId, errorCode, invalidData)
  }
  const errorMessage = toErrorMessage(session, errorCode, session.describe(error))
  return { ...toResponse(session, requestId, payload), errorCode, errorMessage }
}

export function toErrorMessage(session: Session, errorCode: string, text: string): ErrorMessage {
  const message = text.slice(0, ERROR_CHARACTERS_MAX)
  return { message, location: session.options.clientId, details: [message], errorCode }
}

/** Returns the error in a response, if it has one: a `HandlerError` if it comes from a handler, and otherwise a `MyelinError`. */
export function errorIn(
  response: Pick<Response, 'errorCode' | 'errorMessage'> & { readonly payload?: SerializedObject | undefined }
): MyelinError | undefined {
  const { errorCode, errorMessage, payload } = response
  if (errorCode === '' && errorMessage === undefined) return undefined
  const code = errorCode || 'AXONIQ-0001'
  const message = errorMessage?.message || `The message failed with ${code}`
  if (errorMessage?.location === SERVER_LOCATION) return new MyelinError(code, message)
  return new HandlerError(message, { code, data: payload && decodeData(payload.data) })
}
