import { type Client, defineSubscription } from 'myelin-client'
import { type Billing, type Courses, StudentEnrolled } from './messages.js'

const EVENTS_PER_SNAPSHOT = 10

interface Account {
  readonly cents: number
  /** The position in `courses` of the last enrolment that was charged. */
  readonly enrolmentPosition: number
}

/** Charges a fee for each enrolment, and serves the balances. Accounts are aggregates, as an Axon Framework 4 application would keep them. */
export async function startBilling(courses: Client<Courses>, billing: Client<Billing>): Promise<void> {
  // Four segments run in parallel. The events of one student are in the same segment, so they stay in order.
  const fees = defineSubscription('fees', { segments: 4, policy: { tag: 'student' } })
  await courses.events.start(
    fees.on(StudentEnrolled, (data, { event }) => charge(billing, data, event.position))
  )
  await billing.queries.handle(
    'Balance',
    async ({ data }) => (await load(billing, data.student)).account.cents
  )
}

async function charge(
  billing: Client<Billing>,
  { student, course, feeCents }: { student: string; course: string; feeCents: number },
  enrolmentPosition: number
): Promise<void> {
  const { account, sequence } = await load(billing, student)
  // A subscription receives an event at least once, so this one may have been charged already.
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
