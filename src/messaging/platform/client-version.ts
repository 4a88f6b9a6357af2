/** The first client versions that respond to heartbeats. */
const HEARTBEAT_VERSIONS = ['4.2.1', '4.3', '5']
/** The first client versions that report the result of an instruction, rather than only acknowledging it. */
const RESULT_VERSIONS = ['4.6', '5']
/** The first client versions whose protocol has `query_flow_control`. */
const QUERY_FLOW_CONTROL_VERSIONS = ['4.6', '5']

/** Returns whether a client library of this version responds to heartbeats. */
export function supportsHeartbeats(version: string): boolean {
  return matchesAny(version, HEARTBEAT_VERSIONS)
}

/** Returns whether a client library of this version reports the results of instructions. */
export function supportsInstructionResults(version: string): boolean {
  return matchesAny(version, RESULT_VERSIONS)
}

/** Returns whether a client library of this version knows flow control for the responses to a query. */
export function supportsQueryFlowControl(version: string): boolean {
  return matchesAny(version, QUERY_FLOW_CONTROL_VERSIONS)
}

/** Returns whether this may be a Java connector that streams queries. It reports two numbers, such as 4.6, and `myelin/client` three. */
export function mayBeJavaConnector(version: string): boolean {
  return supportsQueryFlowControl(version) && /^\d+\.\d+$/.test(version)
}

/** Returns whether a version meets any requirement. Only the last number is a minimum: 4.2.1 matches 4.2.5 but not 4.3.0. */
function matchesAny(version: string, requirements: readonly string[]): boolean {
  const actual = parse(version)
  if (actual === undefined) return false
  return requirements.some(requirement => {
    const required = requirement.split('.').map(Number)
    return required.every((number, index) =>
      index === required.length - 1 ? (actual[index] ?? 0) >= number : actual[index] === number
    )
  })
}

function parse(version: string): readonly number[] | undefined {
  const numbers = /^(\d+)(?:\.(\d+))?(?:\.(\d+))?/.exec(version)
  return numbers?.slice(1).map(number => Number(number ?? 0))
}
