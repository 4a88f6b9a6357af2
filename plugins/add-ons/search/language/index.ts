export type { ScanScope } from './pipeline/scope.js'
export { Search, type SearchOptions } from './search.js'
export { compileSelection, type PayloadPath, type Selection, type SelectionResult } from './selection.js'
