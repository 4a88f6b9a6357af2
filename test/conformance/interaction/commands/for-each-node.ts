import type { MemberId } from '../../../../src/consensus/core/types.js'
import type { Directive } from '../../script/script.js'
import type { Environment } from '../environment.js'

/** Runs `work` for each named node, printing a header for each if there are several. Stops at the first error. */
export function forEachNode(
  { output }: Environment,
  { args }: Directive,
  { header, work }: { header: string; work: (id: MemberId) => string | undefined }
): string | undefined {
  const ids = args.bareIds
  for (const id of ids) {
    if (ids.length > 1) output.printLine(`> ${id} ${header}`)
    const error = ids.length > 1 ? output.indented(() => work(id)) : work(id)
    if (error !== undefined) return error
  }
  return undefined
}
