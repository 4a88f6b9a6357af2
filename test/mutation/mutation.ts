/** A single edit to the compiled core that breaks one Raft rule. */
export interface Mutation {
  /** Describes the mutant's faulty behaviour. */
  readonly name: string
  /** Path relative to src/consensus/core, without the extension. */
  readonly file: string
  /** The text to replace. It must occur exactly once in the compiled file. */
  readonly find: string
  /** The replacement. Deleting a statement leaves an empty one behind, so that a preceding `if` does not capture the next statement. */
  readonly replace: string
  /** The test expected to kill the mutant: a file in test/consensus/core, without the extension, or a layer. */
  readonly catcher: string
}

export type Edit = readonly [name: string, find: string, replace: string, catcher: string]

export function mutationsOf(file: string, edits: readonly Edit[]): Mutation[] {
  return edits.map(([name, find, replace, catcher]) => ({ name, file, find, replace, catcher }))
}
