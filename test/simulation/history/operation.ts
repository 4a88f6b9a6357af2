/** A client's request to append values to an aggregate. */
export interface AppendOperation {
  readonly kind: 'append'
  /** The values to append, which are unique within a run. */
  readonly values: readonly number[]
  readonly aggregate: number
  /** The sequence number that the first value must get, if the client specified one. */
  readonly expected: number | undefined
}

export interface ReadOperation {
  readonly kind: 'read'
}

export interface ScanOperation {
  readonly kind: 'scan'
  readonly from: number
}

export type OperationRequest = AppendOperation | ReadOperation | ScanOperation

/**
 * The result of an operation.
 * - `ok`: it took effect before the response.
 * - `fail`: it will never take effect.
 * - `unknown`: it may have taken effect, or may still do so.
 */
export type Outcome =
  | { readonly kind: 'ok'; readonly token: number; readonly values?: readonly number[] }
  | { readonly kind: 'fail' }
  | { readonly kind: 'unknown' }

/** A value in the committed log. */
export interface LoggedValue {
  readonly value: number
  readonly aggregate: number
  readonly sequence: number
}
