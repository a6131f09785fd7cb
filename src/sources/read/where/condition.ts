import { JsonField } from '../../../base/text/json-fields.ts'
import type { ByteWindow } from '../../../base/text/json-loop.ts'
import { BACKSLASH, CLOSE_OBJECT, OPEN_OBJECT } from '../../../base/text/json-scan.ts'
import { comparisonTest, isNumber, isOnlyText, isTime, operandsOf } from './comparison.ts'
import { ConditionFindings, type RecordPlace } from './condition-findings.ts'
import { type KindCheck, kindChecksOf } from './condition-kinds.ts'
import type { Condition, Expression } from './condition-syntax.ts'
import { findNumberString, formattedNumberTest } from './formatted-number.ts'
import { WrongRecordsError } from '../wrong-records-error.ts'
import { type CurrentType, type FieldType, typeAt } from '../field-type.ts'

/** From this size on, a search for a text costs less than reading the JSON. */
const TEXT_SEARCH_FROM_BYTES = 256
/** From this size on, it pays to copy a single value into WebAssembly's memory. */
const LOOP_FROM_BYTES = 256
const ANY_TEXT = (): boolean => true

/** A field whose formatted number a comparison could not judge. */
interface Doubt {
  readonly path: string
  readonly field: JsonField
}

/** The conditions of `--where`, compiled to run on the bytes of JSON values. `condition-syntax.ts` has the grammar. */
export class ConditionTest {
  readonly findings: ConditionFindings
  readonly #root = new JsonField()
  /** The fields that some record should have, with their paths as they were written. */
  readonly #fields = new Map<JsonField, string>()
  readonly #checks: KindCheck[] = []
  readonly #holds: () => boolean
  readonly #hasTexts: (value: Buffer) => boolean
  /** Whether the whole value is compared with a number, as in `$ > 10`. */
  #comparesWhole = false
  #hasMatch = false
  /** What its schema says about the value that was just read. */
  #type: FieldType | undefined
  #doubt: Doubt | undefined
  /** Whether a comparison that is in doubt counts for the record or against it. */
  #selectsInDoubt = true
  readonly #currentType: CurrentType = () => this.#type

  /** @param known the {@link ConditionFindings.known} of the same conditions in another thread */
  constructor(conditions: readonly Condition[], known?: Uint8Array) {
    this.#holds = allOf(conditions.map((it) => this.#compile(it.expression, it)))
    const parts = conditions.filter((it) => !it.ignoreCase).map((it) => it.expression)
    this.#hasTexts = textSearch({ kind: 'and', parts })
    this.findings = new ConditionFindings(this.#fields, this.#checks, known)
  }

  /** False if {@link holds} would be false for the value in this range, and would find nothing new in it. */
  matters(window: ByteWindow, start: number, end: number, type?: FieldType): boolean {
    this.#type = type
    this.#hasMatch = false
    if (this.#lacksTexts(window.bytes, start, end)) return false
    if (!this.#root.readIn(window, start, end) && !this.#readNumber(window.bytes, start, end))
      return this.findings.isNewUnparsed(start < end ? window.bytes[start] : undefined)
    const holds = this.#judge()
    this.#hasMatch = holds === true
    return holds !== false || this.findings.isNew()
  }

  /** Whether the last value of {@link matters} is selected and would add no finding, so that {@link holds} need not read it again. */
  get isPlainMatch(): boolean {
    return this.#hasMatch && !this.findings.isNew()
  }

  /**
   * Whether a value meets all conditions. The value counts for the findings.
   * @throws WrongRecordsError if that depends on a formatted number
   */
  holds(value: Buffer, place: RecordPlace, type?: FieldType): boolean {
    this.#type = type
    if (this.#lacksTexts(value, 0, value.length)) return false
    const json = this.#read(value) ? value : this.#readNumber(value, 0, value.length)
    if (json === undefined) {
      this.findings.addUnparsed(place, value[0])
      return false
    }
    this.findings.add(json)
    const holds = this.#judge()
    if (typeof holds === 'boolean') return holds
    const { offset, partition = 'the log' } = place
    throw new WrongRecordsError(
      `--where cannot compare ${holds.path} at offset ${offset} of ${partition}, because ${JSON.stringify(holds.field.text())} is no plain number`,
      { hint: `~ matches such texts as they are written, and ?${holds.path} passes over them` },
    )
  }

  /** Whether the value that was just read meets all conditions, or the doubt on which that depends. */
  #judge(): boolean | Doubt {
    this.#doubt = undefined
    this.#selectsInDoubt = true
    if (!this.#holds()) return false
    // The test has set it, which the compiler cannot know.
    const doubt = this.#doubt as Doubt | undefined
    this.#selectsInDoubt = false
    return doubt === undefined || this.#holds() || doubt
  }

  #read(bytes: Buffer): boolean {
    const end = bytes.length
    if (end < LOOP_FROM_BYTES) return this.#root.read(bytes, 0, end)
    return this.#root.readIn({ bytes, end, generation: 0 }, 0, end)
  }

  /** Reads a value that is a number although it is not JSON, such as the cell `1,250.50` of a column `value`. Returns it as JSON. */
  #readNumber(bytes: Buffer, start: number, end: number): Buffer | undefined {
    const json = this.#comparesWhole ? findNumberString(bytes, start, end) : undefined
    return json !== undefined && this.#read(json) ? json : undefined
  }

  /** An object that lacks a wanted text cannot match, whether it is valid or not. */
  #lacksTexts(bytes: Buffer, start: number, end: number): boolean {
    if (end - start < TEXT_SEARCH_FROM_BYTES || this.#hasTexts === ANY_TEXT) return false
    if (!this.findings.hasAllKinds()) return false
    if (bytes[start] !== OPEN_OBJECT || bytes[end - 1] !== CLOSE_OBJECT) return false
    const value = bytes.subarray(start, end)
    // JSON can write any character of a text as an escape, which a search for the text would miss.
    return !this.#hasTexts(value) && !value.includes(BACKSLASH)
  }

  #compile(expression: Expression, condition: Condition, isNegated = false): () => boolean {
    if ('path' in expression) {
      const field = this.#root.fieldAt(expression.path.names)
      if (!expression.path.isOptional) this.#fields.set(field, expression.path.text)
      const type = typeAt(this.#currentType, expression.path.names)
      this.#checks.push(...kindChecksOf({ comparison: expression, field, type }))
      const test = comparisonTest(expression, field, condition.ignoreCase, type)
      if (!operandsOf(expression).some(isNumber)) return test
      this.#comparesWhole ||= field === this.#root
      const onDoubt = (): boolean => {
        this.#doubt = { path: expression.path.text, field }
        return this.#selectsInDoubt !== isNegated
      }
      // The searches that check a user's condition have no text, and leave this error to the search itself.
      const passesOver = expression.path.isOptional || condition.text === undefined
      return formattedNumberTest(expression, field, test, passesOver ? undefined : onDoubt)
    }
    if (expression.kind === 'not') {
      const test = this.#compile(expression.part, condition, !isNegated)
      return () => !test()
    }
    const tests = expression.parts.map((part) => this.#compile(part, condition, isNegated))
    return expression.kind === 'and' ? allOf(tests) : () => tests.some((test) => test())
  }
}

function allOf(tests: readonly (() => boolean)[]): () => boolean {
  const [only] = tests
  return only !== undefined && tests.length === 1 ? only : () => tests.every((test) => test())
}

/** A field can equal a text only if the JSON contains that text. A number or a time has many spellings, and so has no such test. */
function textSearch(expression: Expression): (value: Buffer) => boolean {
  if ('parts' in expression) {
    const tests = expression.parts.map(textSearch)
    if (tests.every((test) => test === ANY_TEXT)) return ANY_TEXT
    return expression.kind === 'and'
      ? (value) => tests.every((test) => test(value))
      : (value) => tests.some((test) => test(value))
  }
  if (expression.kind !== '=' || !isOnlyText(expression.operand) || isTime(expression.operand))
    return ANY_TEXT
  const wanted = Buffer.from(expression.operand.text)
  // Bytes that are not UTF-8 are read as the replacement character.
  return wanted.includes('\ufffd') ? ANY_TEXT : (value) => value.includes(wanted)
}
