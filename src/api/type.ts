// The schema builders that routes use, as in `Type.Object({ name: Type.String() })`. They are listed one by one because TypeBox's own
// `Type` object would pull all of its builders into the bundle.

import { Integer, type SchemaOptions, type Static, type TSchema, Unsafe } from '@sinclair/typebox'

export { Array, Boolean, Integer, Null, Number, Object, Optional, String, Unknown } from '@sinclair/typebox'

/** An integer that generated clients must store in 64 bits, such as a token, a byte count or a timestamp. */
export function Int64(options?: SchemaOptions) {
  return Integer({ format: 'int64', ...options })
}

/** One of the given strings. Uses `enum`, which gives clearer validation errors than a union of literals. */
export function StringEnum<const Value extends string>(values: readonly Value[], options?: SchemaOptions) {
  return Unsafe<Value>({ type: 'string', enum: values, ...options })
}

/** Also allows `null`. `schema` must have a `type` and no `enum`. */
export function Nullable<Schema extends TSchema>(schema: Schema) {
  return Unsafe<Static<Schema> | null>({ ...schema, type: [schema.type, 'null'] })
}

/** An object with arbitrary keys whose values all match `values`. */
export function Dictionary<Schema extends TSchema>(values: Schema, options?: SchemaOptions) {
  return Unsafe<Record<string, Static<Schema>>>({ type: 'object', additionalProperties: values, ...options })
}

/** Gives a hand-written JSON Schema the TypeScript type `Value`. */
export { Unsafe }
