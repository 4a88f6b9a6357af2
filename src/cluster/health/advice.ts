import type { RemedyAction, RemedyCondition } from '../rpc/remedy-action.js'

/** A remedy, or a part of one, as text for people and as actions for programs. */
export class Advice {
  constructor(
    readonly text: string,
    readonly actions: readonly RemedyAction[] = []
  ) {}

  toString(): string {
    return this.text
  }
}

/** A template tag that joins the texts of its values and keeps their actions, which an untagged template would drop. */
export function advise(strings: TemplateStringsArray, ...values: readonly unknown[]): Advice {
  return new Advice(
    String.raw({ raw: strings }, ...values),
    values.flatMap(value => (value instanceof Advice ? value.actions : []))
  )
}

/** Attaches actions to the words that describe them, for steps that are not commands. */
export function step(text: string, ...actions: readonly (RemedyAction | undefined)[]): Advice {
  return new Advice(
    text,
    actions.filter(action => action !== undefined)
  )
}

/** Makes all actions of the advice depend on a condition, which the surrounding text must state. */
export function onlyIf(condition: RemedyCondition | undefined, advice: Advice | string): Advice {
  const { text, actions } = advise`${advice}`
  return new Advice(text, condition ? actions.map(action => ({ ...action, onlyIf: condition })) : actions)
}
