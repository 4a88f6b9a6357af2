import type { Static, TSchema } from '@sinclair/typebox'

/** The read-only TypeScript type of the values that match a schema. For a plain JSON Schema, the type is `unknown`. */
export type Infer<Schema> = Schema extends TSchema ? DeepReadonly<Static<Schema>, undefined> : unknown

/** The type of a request body with this schema. Like `Infer`, but optional members may also be `null`. */
export type RequestBody<Schema extends TSchema> = DeepReadonly<Static<Schema>, null | undefined>

/** `Absent` is added to the type of each optional member. */
type DeepReadonly<Value, Absent> = Value extends readonly (infer Item)[]
  ? readonly DeepReadonly<Item, Absent>[]
  : Value extends object
    ? {
        readonly [Key in keyof Value]:
          | DeepReadonly<Value[Key], Absent>
          | (undefined extends Value[Key] ? Absent : never)
      }
    : Value
