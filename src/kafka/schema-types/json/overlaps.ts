/**
 * A part of the compatibility check of JSON Schema, which finds the branches of a `oneOf` that
 * overlap in the reader's schema but did not in the writer's. It works on shapes
 * (kafka/schema-types/json/shape.ts): combinations of parts, or `Rules`, which are the keywords for
 * one type.
 *
 * In this example each of the reader's branches accepts all values of the writer's. Yet the reader
 * refuses a stored 25, because it now matches both:
 *
 *   writer   oneOf: [{maximum: 10}, {minimum: 20}]
 *   reader   oneOf: [{maximum: 30}, {minimum: 20}]
 *
 * Two shapes are exclusive if no value matches both. `#areExclusive` decides that, and three
 * helpers each look for one reason: `#requiresForbidden` in bounds and required properties,
 * `#refusesListedValues` in `enum` and `const`, and `#haveExclusiveSubschemas` in members and
 * items. `areDisjoint` only compares two plain lists.
 */
import { type Json, JsonNumber } from '../json-tree.ts'
import { SchemaLimitError, StepBudget } from '../limits.ts'
import { type JsonNode, memberOf } from './parse.ts'
import { inner, requiredOf, type Rules, type Shape, shapeOf, subschemaAt } from './shape.ts'
import { valueKey } from './values.ts'

/**
 * The deepest level that is searched. Deeper values are assumed to distinguish branches, which also
 * ends the search in recursive schemas.
 */
const MAX_DEPTH = 4
/** The keywords whose subschemas describe the members or items of a value. */
const NESTED = [
  'additionalItems',
  'additionalProperties',
  'items',
  'patternProperties',
  'prefixItems',
  'properties',
  'propertyNames',
]
/**
 * The keywords that are not analysed. Branches that differ in one of them are assumed to exclude
 * each other.
 */
const OPAQUE = [
  'contains',
  'dependencies',
  'dependentRequired',
  'dependentSchemas',
  'else',
  'if',
  'multipleOf',
  'not',
  'pattern',
  'then',
]
const BOUNDS = [
  ['minimum', 'maximum'],
  ['minimum', 'exclusiveMaximum'],
  ['exclusiveMinimum', 'maximum'],
  ['exclusiveMinimum', 'exclusiveMaximum'],
  ['minLength', 'maxLength'],
  ['minItems', 'maxItems'],
  ['minProperties', 'maxProperties'],
] as const

/** A branch of the writer's `oneOf`, and a branch of the reader's that matches values of it. */
export interface BranchPair {
  readonly reader: Shape
  readonly writer: Shape
}

/**
 * Finds new overlaps between the branches of a `oneOf`. A value that matches two branches is
 * invalid, so widening one branch can break the records of another. Only branches that have lost
 * everything that distinguished them are reported. In doubt, branches are assumed to exclude each
 * other.
 */
export class Overlaps {
  /**
   * The search has its own work budget, because it is quadratic and must not make a wide union too
   * large to register.
   */
  readonly #budget = new StepBudget()

  /**
   * For each of the writer's branches, finds a reader's branch that overlaps it although that
   * branch's counterpart in the writer did not. Returns those pairs of a widened reader's branch
   * and an overlapped writer's branch.
   *
   * @param pairs Each branch of the writer, with its counterpart: the reader's branch that accepts
   * its values.
   */
  findNewOverlaps(pairs: readonly BranchPair[]): BranchPair[] {
    const found: BranchPair[] = []
    try {
      for (const { writer: overlappedBranch } of pairs) {
        const widenedPair = pairs.find(
          ({ reader, writer }) =>
            writer !== overlappedBranch &&
            !this.#areExclusive(reader, overlappedBranch) &&
            this.#areExclusive(writer, overlappedBranch),
        )
        if (widenedPair !== undefined)
          found.push({ reader: widenedPair.reader, writer: overlappedBranch })
      }
    } catch (error) {
      // The branches that the budget does not reach are assumed to exclude each other.
      if (!(error instanceof SchemaLimitError)) throw error
    }
    return found
  }

  /** Whether no value matches both shapes, as far as these rules can tell or assume. */
  #areExclusive(a: Shape, b: Shape, depth = 0): boolean {
    this.#budget.spend()
    // An `all` excludes a shape if any of its parts does, and a union only if all its branches do.
    if (a.kind === 'all') return a.parts.some((part) => this.#areExclusive(part, b, depth))
    if (a.kind !== 'rules') return a.parts.every((part) => this.#areExclusive(part, b, depth))
    if (b.kind !== 'rules') return this.#areExclusive(b, a, depth)
    const keyOf = ({ keywords }: Rules, keyword: string): string =>
      valueKey(keywords.get(keyword), this.#budget)
    return (
      areDisjoint(typesOf(a), typesOf(b)) ||
      areDisjoint(this.#valuesOf(a), this.#valuesOf(b)) ||
      OPAQUE.some((keyword) => keyOf(a, keyword) !== keyOf(b, keyword)) ||
      areDisjoint(formatsOf(a), formatsOf(b)) ||
      this.#refusesListedValues(a, b) ||
      this.#refusesListedValues(b, a) ||
      this.#requiresForbidden(a, b) ||
      this.#requiresForbidden(b, a) ||
      this.#haveExclusiveSubschemas(a, b, depth + 1)
    )
  }

  /** Whether `needing` requires a size or a property that `allowing` forbids. */
  #requiresForbidden(needing: Rules, allowing: Rules): boolean {
    const isAbove = ([lower, upper]: readonly [string, string]): boolean => {
      const [min, max] = [needing.keywords.get(lower), allowing.keywords.get(upper)]
      if (!(min instanceof JsonNumber && max instanceof JsonNumber)) return false
      const gap = Number(valueKey(min, this.#budget)) - Number(valueKey(max, this.#budget))
      const isExclusive =
        needing.keywords.has('exclusiveMinimum') || allowing.keywords.has('exclusiveMaximum')
      // Equal bounds leave no value only if one of them is exclusive.
      return gap > 0 || (gap === 0 && isExclusive)
    }
    if (BOUNDS.some(isAbove)) return true
    const most = allowing.keywords.get('maxProperties')
    // A value of both would need more properties than `maxProperties` allows.
    if (most instanceof JsonNumber) {
      const { size } = new Set([...requiredOf(needing), ...requiredOf(allowing)])
      this.#budget.spend(size)
      if (size > Number(valueKey(most, this.#budget))) return true
    }
    const rest =
      subschemaAt(allowing, 'additionalProperties') ??
      subschemaAt(allowing, 'unevaluatedProperties')
    // If `allowing` restricts the properties that it does not declare, it is assumed to forbid
    // them.
    if (rest === undefined || rest.json === true) return false
    const required = [...requiredOf(needing)]
    this.#budget.spend(required.length)
    return required.some((name) => !inner(allowing, 'properties').has(name))
  }

  /** Whether the two subschemas of some member or item exclude each other. */
  #haveExclusiveSubschemas(a: Rules, b: Rules, depth: number): boolean {
    return NESTED.some((keyword) => {
      const names = new Set([...inner(a, keyword).keys(), ...inner(b, keyword).keys()])
      this.#budget.spend(names.size)
      return [...names].some((name) => {
        const [own, other] = [a, b].map((rules) => schemaAt(rules, keyword, name))
        // A member that both sides forbid does not distinguish them.
        if (own?.json === false && other?.json === false) return false
        // Whether a closed object excludes another depends on the required properties, which
        // `#requiresForbidden` checks.
        if (keyword === 'additionalProperties' && (own?.json === false || other?.json === false))
          return false
        return depth > MAX_DEPTH || this.#areExclusive(shapeOf(own), shapeOf(other), depth)
      })
    })
  }

  /**
   * Whether the type and bounds of `rules` allow none of the values that `listing` has in `enum` or
   * `const`. A format is assumed to allow none.
   */
  #refusesListedValues(rules: Rules, listing: Rules): boolean {
    const isRefused = (value: Json): boolean => {
      const key = valueKey(value, this.#budget)
      // The value is expressed as bounds, so that it can be compared with the bounds of `rules`.
      const exact = { ...listing, keywords: boundsOf(value) }
      return (
        areDisjoint(typesOf(rules), [typeOf(value)]) ||
        (formatsOf(rules) !== undefined && formatsOf(listing) === undefined) ||
        (rules.type === 'integer' && !Number.isInteger(Number(key))) ||
        this.#requiresForbidden(rules, exact) ||
        this.#requiresForbidden(exact, rules)
      )
    }
    return allowedValues(listing)?.every(isRefused) ?? false
  }

  #valuesOf(rules: Rules): string[] | undefined {
    return allowedValues(rules)?.map((value) => valueKey(value, this.#budget))
  }
}

/**
 * Returns the subschema of a property, a pattern or a list position. The positions after a tuple,
 * and all those of a plain list, share one.
 */
function schemaAt(rules: Rules, keyword: string, name: string): JsonNode | undefined {
  const isPosition = keyword === 'items' || keyword === 'prefixItems'
  return (
    inner(rules, keyword).get(name) ??
    (isPosition
      ? (subschemaAt(rules, 'items') ?? subschemaAt(rules, 'additionalItems'))
      : undefined)
  )
}

function allowedValues({ keywords }: Rules): readonly Json[] | undefined {
  const [only, values] = [keywords.get('const'), keywords.get('enum')]
  if (only !== undefined) return [only]
  return Array.isArray(values) ? values : undefined
}

/** Returns the narrowest bounds that allow a number or a string, as keywords. */
function boundsOf(value: Json): ReadonlyMap<string, Json> {
  const bounds = new Map<string, Json>()
  if (value instanceof JsonNumber) return bounds.set('minimum', value).set('maximum', value)
  if (typeof value !== 'string') return bounds
  const length = new JsonNumber(String(Array.from(value).length))
  return bounds.set('minLength', length).set('maxLength', length)
}

/**
 * Returns the format of a string schema. A format is only an annotation, but many validators check
 * it.
 */
function formatsOf({ node, type }: Rules): Json[] | undefined {
  const format = type === 'string' ? memberOf(node.json, 'format') : undefined
  return format === undefined ? undefined : [format]
}

function typesOf({ type }: Rules): Json[] | undefined {
  return type === undefined ? undefined : [type === 'integer' ? 'number' : type]
}

function typeOf(value: Json): string {
  if (value === null) return 'null'
  if (value instanceof JsonNumber) return 'number'
  return Array.isArray(value) ? 'array' : typeof value
}

/** Whether two sets of values have none in common. Undefined stands for the set of all values. */
function areDisjoint(a: readonly Json[] | undefined, b: readonly Json[] | undefined): boolean {
  if (a === undefined || b === undefined) return false
  const known = new Set(a)
  return !b.some((each) => known.has(each))
}
