import { StepBudget } from './limits.ts'

const MAX_PROBLEMS = 10

/** One reason why a reader's schema cannot read a writer's data. */
export interface Problem {
  /** The names of the fields that lead to it, each after a dot. */
  readonly path: string
  readonly text: string
}

export function problem(text: string): Problem[] {
  return [{ path: '', text }]
}

export function cannotJudge(what: string): Problem[] {
  return problem(`${what} has changed, and kafkats cannot judge that`)
}

export function inField(name: string, problems: readonly Problem[]): Problem[] {
  return problems.map(({ path, text }) => ({ path: `.${name}${path}`, text }))
}

/** One comparison of a reader's schema with a writer's. It remembers pairs of types, because types can contain themselves. */
export class Comparison extends StepBudget {
  /** Changes that are compatible, although values change their meaning. */
  readonly warnings = new Set<string>()
  readonly #known = new Map<object, Map<object, Problem[]>>()
  /** Each of these forgets a pair that counts as compatible. */
  readonly #assumed: (() => void)[] = []
  #compared = 0

  /** A pair counts as compatible while it is being compared. If it is not, what was concluded meanwhile is forgotten. */
  once(reader: object, writer: object, compare: () => Problem[]): Problem[] {
    this.spend()
    const count = ++this.#compared
    const byWriter = this.#known.get(reader) ?? new Map<object, Problem[]>()
    const known = byWriter.get(writer)
    if (known !== undefined) return known
    this.#known.set(reader, byWriter.set(writer, []))
    const first = this.#assumed.push(() => byWriter.delete(writer)) - 1
    const problems = compare().slice(0, MAX_PROBLEMS)
    if (problems.length > 0) for (const forget of this.#assumed.splice(first)) forget()
    // Most pairs of two wide unions fail at once, and to keep them would only take memory.
    if (this.#compared > count || problems.length === 0) byWriter.set(writer, problems)
    return problems
  }

  /** No problems if one of the candidates has none. Otherwise those of the first that fails inside a field, or of the first. */
  anyOf<T>(candidates: readonly T[], compare: (candidate: T) => Problem[]): Problem[] | undefined {
    let closest: Problem[] | undefined
    for (const candidate of candidates) {
      const problems = compare(candidate)
      if (problems.length === 0) return problems
      if (closest === undefined || (!closest[0]?.path && problems[0]?.path)) closest = problems
    }
    return closest
  }
}
