/**
 * Decides which plan the decoder in WebAssembly uses for a key or value. A plan is a compiled
 * schema, and a rule says by which prefix or header the records of a plan are recognized
 * (formats/decode/loop/plan.ts). Rules are learned from the records that were decoded in TypeScript.
 */
import { hasBytesAt } from '../../../base/bytes/has-bytes-at.ts'
import type { RecordTable } from '../../../records/record-table.ts'
import type { RecordHeader } from '../../../records/record.ts'
import { ID_BYTES, SCHEMA_HEADERS, unframe } from '../schemas/framing.ts'
import { LOWEST_TAG } from '../protobuf/indexes.ts'
import { type FindPlanRule, type Plan, PlannedValue, type PlanRule } from './plan.ts'
import { schemaIdJson } from '../schemas/ids.ts'
import type { Part } from '../part.ts'

/** The maximum number of rules. They are searched for each row, so only the newest are kept. */
const MAX_RULES = 256
/** The first bytes of Confluent's schema id and of AWS Glue's header. */
const MAGIC_BYTES: readonly unknown[] = [0, 3]
const NO_BYTES = Buffer.alloc(0)

/** Returns the `findPlanRule` of a decoder that uses one plan for all keys or values. */
export function alwaysPlan(plan: Plan): FindPlanRule {
  const rule = { plan, prefix: NO_BYTES }
  return () => rule
}

/** The `findPlanRule` of Avro and Protobuf, whose decoded values carry their plan. */
export const planOfSchema: FindPlanRule = (decoded, bytes, headers, part) =>
  decoded instanceof PlannedValue
    ? findFramedRule(decoded.plan, bytes.length - decoded.size, bytes, headers, part)
    : undefined

/**
 * Returns the rule that applies `plan` to the records with the same schema header or prefix as this
 * one. Returns undefined if the decoder finds the framing by trying several readings, as it does
 * for Glue, for a GUID before the data, and for Protobuf without message indexes.
 *
 * @param size the number of bytes that the decoder has skipped at the start
 */
export function findFramedRule(
  plan: Plan,
  size: number,
  bytes: Buffer,
  headers: readonly RecordHeader[],
  part: Part,
): PlanRule | undefined {
  const header = headers.findLast(({ key }) => key.equals(SCHEMA_HEADERS[part]))?.value ?? null
  const withId = (): Plan => ({
    ...plan,
    idJson: schemaIdJson(part, unframe(bytes, headers, part).schema),
  })
  // The schema id is in a header, so the rule matches that header's value.
  if (header !== null) {
    const isValid = unframe(header, [], part).schema !== undefined
    return isValid ? { plan: withId(), prefix: NO_BYTES, header: Buffer.from(header) } : undefined
  }
  // The bytes name no schema. If they begin like a schema id, they may have another reading, and
  // get no rule.
  if (size === 0)
    return MAGIC_BYTES.includes(bytes[0]) ? undefined : { plan, prefix: NO_BYTES, header }
  // The id is a prefix. It is certain only if it is Confluent's numeric id, with message indexes
  // after it for Protobuf.
  const hasIndexes = size > ID_BYTES && (bytes[ID_BYTES] ?? 0) < LOWEST_TAG
  const isCertain =
    bytes[0] === 0 && (plan.root.kind === 'message' ? hasIndexes : size === ID_BYTES)
  return isCertain
    ? { plan: withId(), prefix: Buffer.from(bytes.subarray(0, size)), header }
    : undefined
}

/**
 * Chooses the plan for the keys or the values of rows. It knows only the plans of records that the
 * TypeScript decoder has read before. That decoder therefore does all schema lookups, and reports
 * the notes and errors of each schema's first record.
 */
export class PlanChoice {
  readonly #part: Part
  readonly #findRule: FindPlanRule
  readonly #headerName: Buffer
  readonly #rules: PlanRule[] = []
  /**
   * The position and length of the schema id header's value in the row that {@link find} is looking
   * at. The length is -1 if the row has none.
   */
  #headerStart = 0
  #headerLength = -1

  /**
   * @param nameJson the member that names the decoder in the JSON of records that name no schema
   */
  constructor(part: Part, findRule: FindPlanRule, nameJson?: string) {
    this.#part = part
    this.#findRule = (...found) => {
      const rule = findRule(...found)
      if (rule === undefined || nameJson === undefined) return rule
      return { ...rule, plan: { ...rule.plan, idJson: rule.plan.idJson ?? nameJson } }
    }
    this.#headerName = SCHEMA_HEADERS[part]
  }

  /**
   * Adds a rule for a row that the TypeScript decoder has decoded to `decoded`, unless a known rule
   * matches the row.
   */
  learn(table: RecordTable, row: number, decoded: unknown): void {
    const part = this.#part
    const bytes = decoded === undefined ? null : table[part](row)
    const start = part === 'key' ? table.keyStart(row) : table.valueStart(row)
    if (bytes === null || this.find(table, row, start, bytes.length) !== undefined) return
    const rule = this.#findRule(decoded, bytes, table.headers(row), part)
    if (rule !== undefined && this.#rules.unshift(rule) > MAX_RULES) this.#rules.pop()
  }

  /**
   * Returns the rule for a row's key or value, which lies at `start` in the table's bytes, or
   * undefined if none matches.
   */
  find(table: RecordTable, row: number, start: number, length: number): PlanRule | undefined {
    const { bytes } = table
    const [first] = this.#rules
    // Either no rule is known yet, or the decoder has no schemas and its one rule matches every
    // row.
    if (first?.header === undefined) return first
    this.#headerLength = -1
    table.visitHeaders(row, this.#visitHeader)
    for (const rule of this.#rules) {
      const { header, prefix } = rule
      if (this.#headerLength !== (header?.length ?? -1)) continue
      // A rule matches by its header, or else by its prefix. A rule with neither matches bytes that
      // do not begin like a schema id.
      const fits = header
        ? hasBytesAt(bytes, this.#headerStart, header)
        : prefix.length > 0
          ? prefix.length <= length && hasBytesAt(bytes, start, prefix)
          : length === 0 || !MAGIC_BYTES.includes(bytes[start])
      if (fits) return rule
    }
    return undefined
  }

  readonly #visitHeader = (
    bytes: Buffer,
    keyStart: number,
    keyLength: number,
    start: number,
    length: number,
  ): void => {
    if (keyLength !== this.#headerName.length || !hasBytesAt(bytes, keyStart, this.#headerName))
      return
    this.#headerStart = start
    this.#headerLength = length
  }
}
