export * from './common.js'
export type { Infer, RequestBody } from './infer.js'
export * as Type from './type.js'
