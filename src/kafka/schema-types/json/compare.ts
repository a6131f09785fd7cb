/**
 * The compatibility check of JSON Schema. It compares shapes (kafka/schema-types/json/shape.ts): a
 * schema is either a combination of parts (`all`, `anyOf` or `oneOf`) or `Rules`, which are the
 * keywords for one type. A reader "reads" a writer if it accepts the writer's values.
 *
 * Variables named `own` belong to the reader, and those named `written` to the writer. The
 * `unjudged` keywords of `Rules` are those without a rule of their own here, and `inner` returns a
 * keyword's subschemas.
 */
import { RE2JS, RE2JSException } from 're2js'
import { isPatternTooLarge } from '../../../base/text/pattern-size.ts'
import {
  cannotJudge,
  type SchemaComparison,
  inField,
  type Problem,
  problem,
} from '../comparison.ts'
import { printJson } from '../json-tree.ts'
import { type BranchPair, Overlaps } from './overlaps.ts'
import { type JsonNode, memberOf } from './parse.ts'
import {
  EVERYTHING,
  inner,
  NEWER_KEYWORDS,
  NO_SUBSCHEMAS,
  requiredOf,
  type Rules,
  type Shape,
  shapeOf,
  subschemaAt,
  VALIDATING_KEYWORDS,
} from './shape.ts'
import { compareValues, valueKey } from './values.ts'

/**
 * The cost of comparing two sets of keywords, in steps of the work budget. Such a comparison looks
 * for each kind of keyword.
 */
const STEPS_OF_RULES = 8
/**
 * The keywords whose subschemas can be compared pair by pair, because they accept more values if a
 * subschema does. `items` means its tuple form here.
 */
const PAIRWISE = ['additionalItems', 'items', 'patternProperties', 'prefixItems', 'propertyNames']

/**
 * Checks by Confluent's rules whether `reader` can read data that was written with `writer`. A
 * keyword that those rules do not cover must be equal on both sides.
 */
export function compareJson(
  reader: JsonNode,
  writer: JsonNode,
  comparison: SchemaComparison,
): Problem[] {
  return new JsonComparer(comparison, [reader, writer]).nodes(reader, writer)
}

class JsonComparer {
  readonly #comparison: SchemaComparison
  readonly #overlaps = new Overlaps()
  readonly #roots: readonly [JsonNode, JsonNode]

  constructor(comparison: SchemaComparison, roots: readonly [JsonNode, JsonNode]) {
    this.#comparison = comparison
    this.#roots = roots
  }

  nodes(reader: JsonNode | undefined, writer: JsonNode | undefined): Problem[] {
    return reader === undefined ? [] : this.#shapes(shapeOf(reader), shapeOf(writer))
  }

  #shapes(reader: Shape, writer: Shape): Problem[] {
    const comparison = this.#comparison
    return comparison.once(reader, writer, () => {
      if (reader === EVERYTHING) return []
      if (reader.kind === 'rules' && writer.kind === 'rules') return this.#rules(reader, writer)
      if (reader.kind === 'all') return this.#all(reader.parts, writer)
      if (writer.kind === 'anyOf' || writer.kind === 'oneOf') {
        // A value may match several branches of an `anyOf`, which a `oneOf` refuses, so a single
        // branch of the reader must read them all.
        if (reader.kind === 'oneOf' && writer.kind === 'anyOf' && writer.parts.length > 0) {
          const isBranch = reader.parts.some((part) => this.#shapes(part, writer).length === 0)
          return isBranch ? [] : problem('anyOf or a list of types cannot be read as oneOf')
        }
        return this.#branches(reader, writer.parts)
      }
      // What remains is a reader's union or a writer's `all`. It is enough that one branch reads
      // the writer, or that the reader reads one part.
      const pairs = [
        ...(reader.kind === 'rules' ? [] : reader.parts).map((part) => [part, writer] as const),
        ...(writer.kind === 'rules' ? [] : writer.parts).map((part) => [reader, part] as const),
      ]
      comparison.spend(pairs.length)
      // The branches with the writer's type are tried first, so that a refusal explains the most
      // relevant one.
      const rank = ([a, b]: readonly [Shape, Shape]): number =>
        Number(a.kind === 'rules' && b.kind === 'rules' && a.type !== b.type)
      pairs.sort((a, b) => rank(a) - rank(b))
      return (
        comparison.anyOf(pairs, (pair) => this.#shapes(...pair)) ??
        problem('the writer allows this, and the reader does not')
      )
    })
  }

  /**
   * Checks that the reader reads each branch of the writer, and with only one of its own branches
   * if it is a `oneOf`.
   */
  #branches(reader: Shape, written: readonly Shape[]): Problem[] {
    const own = reader.kind === 'rules' ? [] : reader.parts
    const reads = (a: Shape | undefined, b: Shape): boolean =>
      a !== undefined && this.#shapes(a, b).length === 0
    const pairs: BranchPair[] = []
    const problems = written.flatMap((part, i, { length }) => {
      // Most branches keep their distance from the start or from the end, and need no search.
      const found =
        [own[i], own.at(i - length)].find((each) => reads(each, part)) ??
        (reader.kind === 'oneOf' ? own.find((each) => reads(each, part)) : undefined)
      if (found === undefined) return this.#shapes(reader, part)
      pairs.push({ reader: found, writer: part })
      return []
    })
    if (problems.length > 0 || reader.kind !== 'oneOf') return problems
    // A reader's branch that has grown into another is a problem, unless it has replaced that
    // branch or has only moved.
    const wider = this.#overlaps
      .findNewOverlaps(pairs)
      .find(
        (pair) =>
          own.some((each) => each !== pair.reader && reads(each, pair.writer)) &&
          !written.some((part) => reads(part, pair.reader)),
      )?.reader
    if (wider === undefined) return []
    return problem(
      `branch ${own.indexOf(wider) + 1} of the reader's oneOf also matches values of another branch, which makes them invalid`,
    )
  }

  /**
   * Checks that each part of the reader's `all` reads the writer. Most read the writer's part at
   * the same index, which is tried first.
   */
  #all(parts: readonly Shape[], writer: Shape): Problem[] {
    const written =
      writer.kind === 'all' && writer.parts.length === parts.length ? writer.parts : []
    return parts.flatMap((part, i) => {
      const candidates = written[i] === undefined ? [writer] : [written[i], writer]
      return this.#comparison.anyOf(candidates, (each) => this.#shapes(part, each)) ?? []
    })
  }

  #rules(reader: Rules, writer: Rules): Problem[] {
    const isWidened = reader.type === 'number' && writer.type === 'integer'
    if (reader.type !== undefined && reader.type !== writer.type && !isWidened) {
      const written =
        writer.type === undefined
          ? 'the writer allows any type, which'
          : `the type ${printJson(writer.type)}`
      return problem(`${written} cannot be read as ${printJson(reader.type)}`)
    }
    this.#comparison.spend(STEPS_OF_RULES)
    const problems = [...new Set([...reader.unjudged, ...writer.unjudged])]
      .filter((keyword) => !this.#isSameKeyword(keyword, reader.node, writer.node))
      .flatMap((keyword) => this.#pairwise(keyword, reader, writer))
    if (problems.length > 0) return problems
    return [
      ...compareValues(reader.keywords, writer.keywords, this.#comparison),
      ...this.#properties(reader, writer),
      ...inField(
        'additionalProperties',
        this.#rest(reader, writer, 'additionalProperties', 'unevaluatedProperties'),
      ),
      ...inField('items', this.#rest(reader, writer, 'items', 'unevaluatedItems')),
    ]
  }

  /**
   * Compares the subschemas of a keyword that differs, if both sides have the same positions or
   * patterns. Any other difference cannot be judged.
   */
  #pairwise(keyword: string, reader: Rules, writer: Rules): Problem[] {
    const [own, written] = [inner(reader, keyword), inner(writer, keyword)]
    // The parts of `allOf` have been compared as parts of the shape. It only remains to check which
    // properties they evaluate.
    if (
      keyword === 'allOf' &&
      reader.keywords.has('unevaluatedProperties') &&
      this.#keepsParts(reader.node, writer.node)
    )
      return []
    const isPaired =
      PAIRWISE.includes(keyword) &&
      reader.node.draft === writer.node.draft &&
      own.size > 0 &&
      own.size === written.size &&
      [...own.keys()].every((name) => written.has(name))
    if (!isPaired) return cannotJudge(`the keyword ${keyword}`)
    return [...own].flatMap(([name, node]) =>
      inField(name === '' ? keyword : `${keyword}.${name}`, this.nodes(node, written.get(name))),
    )
  }

  /**
   * Whether, for each part of the writer's `allOf`, the reader's part at the same index evaluates
   * at least the same properties.
   */
  #keepsParts(reader: JsonNode, writer: JsonNode): boolean {
    return [...(writer.inner.get('allOf') ?? NO_SUBSCHEMAS)].every(([place, part]) =>
      this.#evaluatesAllOf(reader.inner.get('allOf')?.get(place), part),
    )
  }

  /**
   * Whether the reader's part evaluates every property that the writer's part does, in the sense of
   * `unevaluatedProperties`.
   */
  #evaluatesAllOf(reader: JsonNode | undefined, writer: JsonNode): boolean {
    if (reader === undefined) return false
    const names = [...(writer.inner.get('properties')?.keys() ?? [])]
    this.#comparison.spend(STEPS_OF_RULES + names.length)
    return (
      names.every((name) => reader.inner.get('properties')?.has(name)) &&
      this.#keepsParts(reader, writer) &&
      [...VALIDATING_KEYWORDS].every(
        (each) =>
          ['allOf', 'properties', 'required'].includes(each) ||
          this.#isSameKeyword(each, reader, writer),
      )
    )
  }

  /**
   * Compares the subschemas of `additionalProperties` or `items`. If the reader lacks that keyword,
   * the writer's values fall to its `unevaluated` keyword.
   */
  #rest(reader: Rules, writer: Rules, keyword: string, unevaluated: string): Problem[] {
    const written = subschemaAt(writer, keyword)
    return this.nodes(
      subschemaAt(reader, keyword) ?? (written && subschemaAt(reader, unevaluated)),
      written,
    )
  }

  #properties(reader: Rules, writer: Rules): Problem[] {
    const [own, written] = [inner(reader, 'properties'), inner(writer, 'properties')]
    const [required, wasRequired] = [requiredOf(reader), requiredOf(writer)]
    this.#comparison.spend(own.size + written.size + required.size + wasRequired.size)
    return [...new Set([...own.keys(), ...written.keys(), ...required])].flatMap((name) => {
      const node = own.get(name)
      const hasDefault = [node, node?.target].some(
        (each) => memberOf(each?.json, 'default') !== undefined,
      )
      if (required.has(name) && !wasRequired.has(name) && !hasDefault)
        return inField(name, problem('the reader requires this property and has no default for it'))
      return inField(name, this.#property(name, reader, writer))
    })
  }

  /**
   * Compares one property. On a side that does not declare it, `patternProperties` or
   * `additionalProperties` describes it.
   */
  #property(name: string, reader: Rules, writer: Rules): Problem[] {
    const [own, written] = [reader, writer].map((each) => inner(each, 'properties').get(name))
    if ((own === undefined) === (written === undefined)) return this.nodes(own, written)
    const patterned = this.#schemasOfMatchingPatterns(name, writer)
    if (patterned === undefined) return cannotJudge('a property beside patternProperties')
    // Both sides have the same patterns here, and a matching one takes the place of
    // `additionalProperties`.
    const byPattern = this.#comparison.anyOf(patterned, (each) => this.nodes(own, each))
    const [ownRest, writtenRest] = [reader, writer].map((each) =>
      subschemaAt(each, 'additionalProperties'),
    )
    const problems =
      byPattern ??
      this.nodes(
        own ?? ownRest ?? subschemaAt(reader, 'unevaluatedProperties'),
        written ?? writtenRest,
      )
    // If the reader has added the property to an object that allowed any others, the general
    // message is replaced by one that says so.
    if (problems.length === 0 || written !== undefined || shapeOf(writtenRest) !== EVERYTHING)
      return problems
    return problem(
      'the writer\'s object lacks "additionalProperties": false, so its records may have any value here',
    )
  }

  /**
   * Returns the `patternProperties` schemas whose pattern matches a name, or undefined if a pattern
   * cannot be run in linear time.
   */
  #schemasOfMatchingPatterns(name: string, rules: Rules): JsonNode[] | undefined {
    const found: JsonNode[] = []
    for (const [pattern, node] of inner(rules, 'patternProperties')) {
      if (isPatternTooLarge(pattern)) return undefined
      try {
        const compiled = RE2JS.compile(pattern)
        this.#comparison.spend(pattern.length + compiled.programSize() * (name.length + 1))
        if (compiled.matcher(name).find()) found.push(node)
      } catch (error) {
        if (error instanceof RE2JSException) return undefined
        throw error
      }
    }
    return found
  }

  /** Whether a keyword is absent from both schemas, or differs only in annotations. */
  #isSameKeyword(keyword: string, a: JsonNode, b: JsonNode): boolean {
    const [own, other] = [memberOf(a.json, keyword), memberOf(b.json, keyword)]
    if (own === undefined || other === undefined) return own === other
    if (NEWER_KEYWORDS.includes(keyword) && a.draft !== b.draft) return false
    if (keyword === '$ref' && a.target !== undefined) return this.#isEquivalent(a.target, b.target)
    const [ours, theirs] = [a.inner.get(keyword), b.inner.get(keyword)]
    if (ours !== undefined) {
      this.#comparison.spend(ours.size)
      return (
        ours.size === theirs?.size &&
        [...ours].every(([name, each]) => this.#isEquivalent(each, theirs.get(name)))
      )
    }
    // A dynamic reference may lead anywhere in the schema, so the whole schemas must be equal.
    const [reader, writer] = this.#roots
    if (
      keyword.endsWith('Ref') &&
      !(this.#isSameJson(reader, writer) && this.#isEquivalent(reader, writer))
    )
      return false
    return valueKey(own, this.#comparison) === valueKey(other, this.#comparison)
  }

  /** Whether two schemas differ only in annotations. */
  #isEquivalent(a: JsonNode, b: JsonNode | undefined): boolean {
    if (b === undefined) return false
    if (!(a.json instanceof Map && b.json instanceof Map)) return this.#isSameJson(a, b)
    const differences = (): Problem[] =>
      [...VALIDATING_KEYWORDS].every((keyword) => this.#isSameKeyword(keyword, a, b))
        ? []
        : problem('they differ')
    return this.#comparison.once(a, b, differences).length === 0
  }

  /** Whether two schemas are the same JSON, including annotations. References are not followed. */
  #isSameJson(a: JsonNode, b: JsonNode): boolean {
    return valueKey(a.json, this.#comparison) === valueKey(b.json, this.#comparison)
  }
}
