import type { Client } from 'myelin/client'
import type { Billing, Courses } from './messages.js'

const EVENTS_PER_SNAPSHOT = 10

interface Account {
  readonly cents: number
  /** The position in `courses` of the last enrolment that was charged. */
  readonly enrolmentPosition: number
}

/** Serves the balance of a student's account. */
export async function startBalances(billing: Client<Billing>): Promise<void> {
  await billing.queries.handle(
    'Balance',
    async ({ data }) => (await load(billing, data.student)).account.cents
  )
}

/** Charges a fee for each enrolment, until `courses` is closed. The server remembers the position of this persistent stream. */
export function chargeFees(courses: Client<Courses>, billing: Client<Billing>): Promise<void> {
  return courses.events.subscribe(
    'fees',
    async batch => {
      for (const { type, data, position } of batch)
        if (type === 'StudentEnrolled') await charge(billing, data, position)
    },
    {
      filter: 'payloadType = "StudentEnrolled"',
      // Four segments run in parallel. The events of one student are in the same segment, so they stay in order.
      segments: 4,
      policy: {
        name: 'PropertySequencingPolicy',
        parameters: ['JSON', 'StudentEnrolled', '$.student', 'SequentialPolicy']
      }
    }
  )
}

async function charge(
  billing: Client<Billing>,
  { student, course, feeCents }: Courses['events']['StudentEnrolled'],
  enrolmentPosition: number
): Promise<void> {
  const { account, sequence } = await load(billing, student)
  // A persistent stream delivers an event at least once, so this one may have been charged already.
  if (enrolmentPosition <= account.enrolmentPosition) return
  const aggregate = { type: 'Account', id: student, sequence: sequence + 1 }
  await billing.events.append([
    { type: 'FeeCharged', aggregate, data: { course, cents: feeCents, enrolmentPosition } }
  ])
  if ((aggregate.sequence + 1) % EVENTS_PER_SNAPSHOT === 0) {
    const data: Account = { cents: account.cents + feeCents, enrolmentPosition }
    await billing.events.saveSnapshot({ type: 'Account', aggregate, data })
  }
}

/** Reads an account from its newest snapshot and the events after it. */
async function load({ events }: Client<Billing>, student: string) {
  let account: Account = { cents: 0, enrolmentPosition: -1 }
  let sequence = -1
  for await (const item of events.aggregate(student, { snapshot: true })) {
    account = item.isSnapshot
      ? (item.data as Account)
      : { cents: account.cents + item.data.cents, enrolmentPosition: item.data.enrolmentPosition }
    sequence = item.aggregate.sequence
  }
  return { account, sequence }
}
