export { eventExpression } from './expressions/event-expression.js'
export type { Scope } from './pipeline/scope.js'
export { Search, type SearchOptions } from './search.js'
export { textOf } from './values/value.js'
