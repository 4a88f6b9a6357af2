import { ADMINISTRATION_ERRORS } from './errors/administration-errors.js'
import type { ErrorDescription } from './errors/error-description.js'
import { EVENT_ERRORS } from './errors/event-errors.js'
import { GENERAL_ERRORS } from './errors/general-errors.js'
import { MESSAGING_ERRORS } from './errors/messaging-errors.js'
import { STORAGE_ERRORS } from './errors/storage-errors.js'

const TABLE = {
  ...GENERAL_ERRORS,
  ...ADMINISTRATION_ERRORS,
  ...EVENT_ERRORS,
  ...MESSAGING_ERRORS,
  ...STORAGE_ERRORS
}

export type ErrorCode = keyof typeof TABLE

/** Every error code that a client can receive. Clients map codes to exceptions, so the meaning of a code must never change. */
export const ERROR_CODES: Readonly<Record<ErrorCode, ErrorDescription>> = TABLE

export function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(TABLE, text)
}
