import type { StateMachine } from '../../../src/consensus/index.js'
import { decodeEntryHeader } from '../../../src/eventstore/core/entry.js'
import type { ConditionCheckProgress } from '../../../src/eventstore/core/tags/criteria.js'
import {
  DcbEntry,
  decodeCheckedCondition,
  encodeConditionalAppend
} from '../../../src/eventstore/features/dcb/dcb-entries.js'

export const skippingFirstEvent = trusting(checked => ({ ...checked, head: checked.head + 1 }))
export const forgettingTagChanges = trusting(checked => ({ ...checked, tagChanges: 2 ** 40 }))

/** Makes a state machine assume that the leader has checked more of a condition than it has. */
function trusting(exaggerate: (checked: ConditionCheckProgress) => ConditionCheckProgress) {
  return (machine: StateMachine): StateMachine => {
    const prepare = machine.prepare.bind(machine)
    machine.prepare = data => {
      const header = decodeEntryHeader(data)
      if (header.kind !== DcbEntry.appendIf) return prepare(data)
      const { checked, condition } = decodeCheckedCondition(data)
      return prepare(encodeConditionalAppend(header, { checked: exaggerate(checked), condition }, []))
    }
    return machine
  }
}
