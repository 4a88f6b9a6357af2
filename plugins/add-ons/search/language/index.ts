export type { ScanScope } from './pipeline/scope.js'
export { Search, type SearchOptions } from './search.js'
export { compileSelection } from './selection.js'
