/**
 * The parts that the compatibility checks of Avro, Protobuf and JSON Schema share. A check asks
 * whether a reader's schema can read the data of a writer's schema, as a schema registry does
 * before it accepts a new version. An empty list of problems means that it can.
 */
import { StepBudget } from './limits.ts'

/** The most problems that are kept for one pair of types. */
const MAX_PROBLEMS = 10

/** One reason why a reader's schema cannot read a writer's data. */
export interface Problem {
  /** The names of the fields that lead to the problem, each after a dot. */
  readonly path: string
  readonly text: string
}

export function problem(text: string): Problem[] {
  return [{ path: '', text }]
}

/**
 * Returns the problem for a change that kafkats has no rule for, and therefore treats as
 * incompatible.
 */
export function cannotJudge(what: string): Problem[] {
  return problem(`${what} has changed, and kafkats cannot judge that`)
}

export function inField(name: string, problems: readonly Problem[]): Problem[] {
  return problems.map(({ path, text }) => ({ path: `.${name}${path}`, text }))
}

/**
 * The state of one comparison of a reader's schema with a writer's. It caches the result for each
 * pair of types, because types can contain themselves, and it limits the work.
 */
export class SchemaComparison extends StepBudget {
  /** The changes that are compatible, but alter the meaning of values. */
  readonly warnings = new Set<string>()
  /**
   * The problems of each pair that has been compared, by the reader's type and then the writer's.
   */
  readonly #problemsByPair = new Map<object, Map<object, Problem[]>>()
  /**
   * The undo actions for the cached pairs, which may rest on the assumption that an unfinished pair
   * is compatible.
   */
  readonly #undoActions: (() => void)[] = []
  /** The number of calls of `once` so far. */
  #comparisonCount = 0

  /**
   * Compares a pair of types with `compare`, unless its result is cached. While the pair is being
   * compared it is assumed to be compatible, which ends recursion. If it turns out not to be, the
   * results that were cached meanwhile are dropped.
   */
  once(reader: object, writer: object, compare: () => Problem[]): Problem[] {
    this.spend()
    const count = ++this.#comparisonCount
    const byWriter = this.#problemsByPair.get(reader) ?? new Map<object, Problem[]>()
    const known = byWriter.get(writer)
    if (known !== undefined) return known
    this.#problemsByPair.set(reader, byWriter.set(writer, []))
    const first = this.#undoActions.push(() => byWriter.delete(writer)) - 1
    const problems = compare().slice(0, MAX_PROBLEMS)
    if (problems.length > 0) for (const forget of this.#undoActions.splice(first)) forget()
    // A failure that needed no nested comparison is not cached. Most pairs of two wide unions fail
    // so, and would only take memory.
    if (this.#comparisonCount > count || problems.length === 0) byWriter.set(writer, problems)
    return problems
  }

  /**
   * Returns no problems if some candidate has none. Otherwise returns the problems of the first
   * candidate that fails inside a field, or else of the first. Returns undefined if there are no
   * candidates.
   */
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
