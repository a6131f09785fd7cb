/**
 * Evaluates `--where` on records. Values are not parsed into objects: reading a value updates a
 * tree of `JsonField`s, one for each path of the conditions, and the compiled tests look at those.
 * Testing a value also adds to the findings, the facts from which the user is warned of likely
 * mistakes (read/where/condition-findings.ts).
 */
import { JsonField } from '../../base/text/json-fields.ts'
import type { ByteWindow } from '../../base/text/json-loop.ts'
import { BACKSLASH, CLOSE_OBJECT, OPEN_OBJECT } from '../../base/text/json-scan.ts'
import { comparisonTest, isNumberOperand, isOnlyText, isTime, operandsOf } from './comparison.ts'
import { ConditionFindings, type RecordPlace } from './condition-findings.ts'
import { type KindCheck, kindChecksOf } from './condition-kinds.ts'
import type { WhereCondition, Expression } from './condition-syntax.ts'
import { findNumberString, formattedNumberTest } from './formatted-number.ts'
import { WrongRecordsError } from '../wrong-records-error.ts'
import { type CurrentType, type FieldType, typeAt } from './field-type.ts'

/**
 * The size of a value from which searching it for a wanted text costs less than reading it as JSON.
 */
const TEXT_SEARCH_FROM_BYTES = 256
/**
 * The size from which it pays to copy a single value into the memory of the WebAssembly JSON
 * reader.
 */
const LOOP_FROM_BYTES = 256
/** The text search that accepts every value. */
const ANY_TEXT = (): boolean => true

/**
 * A field with a formatted number, such as `1,250`, which a comparison could not judge
 * (read/where/formatted-number.ts).
 */
interface Doubt {
  readonly path: string
  readonly field: JsonField
}

/**
 * The conditions of `--where`, compiled to run on the bytes of JSON values.
 * read/where/condition-syntax.ts has the grammar.
 */
export class ConditionTest {
  readonly findings: ConditionFindings
  readonly #root = new JsonField()
  /** The fields that some record should have, with their paths as they were written. */
  readonly #fields = new Map<JsonField, string>()
  readonly #checks: KindCheck[] = []
  readonly #test: () => boolean
  readonly #hasTexts: (value: Buffer) => boolean
  /** Whether the whole value is compared with a number, as in `$ > 10`. */
  #comparesWhole = false
  #hasMatch = false
  /** The schema's type of the value that was just read, if it has a schema. */
  #type: FieldType | undefined
  #doubt: Doubt | undefined
  /**
   * Whether a comparison that is in doubt counts in favour of the record or against it. `#judge`
   * tries both.
   */
  #selectsInDoubt = true
  readonly #currentType: CurrentType = () => this.#type

  /** @param known the {@link ConditionFindings.known} of the same conditions in another thread */
  constructor(conditions: readonly WhereCondition[], known?: Uint8Array) {
    this.#test = allOf(conditions.map((it) => this.#compile(it.expression, it)))
    const parts = conditions.filter((it) => !it.ignoreCase).map((it) => it.expression)
    this.#hasTexts = textSearch({ kind: 'and', parts })
    this.findings = new ConditionFindings(this.#fields, this.#checks, known)
  }

  /**
   * The quick test of the value from `start` to `end`. Returns false if {@link evaluate} would
   * return false for it and add no finding.
   */
  matters(window: ByteWindow, start: number, end: number, type?: FieldType): boolean {
    this.#type = type
    this.#hasMatch = false
    if (this.#lacksTexts(window.bytes, start, end)) return false
    if (!this.#root.readIn(window, start, end) && !this.#readNumber(window.bytes, start, end))
      return this.findings.isNewUnparsed(start < end ? window.bytes[start] : undefined)
    const result = this.#judge()
    this.#hasMatch = result === true
    return result !== false || this.findings.isNew()
  }

  /**
   * Whether the last value that {@link matters} has tested is selected and would add no finding, so
   * that {@link evaluate} need not read it again.
   */
  get isPlainMatch(): boolean {
    return this.#hasMatch && !this.findings.isNew()
  }

  /**
   * Returns whether a value meets all conditions, and adds the value to the findings.
   * @throws WrongRecordsError if the answer depends on how a formatted number is read
   */
  evaluate(value: Buffer, place: RecordPlace, type?: FieldType): boolean {
    this.#type = type
    if (this.#lacksTexts(value, 0, value.length)) return false
    const json = this.#read(value) ? value : this.#readNumber(value, 0, value.length)
    if (json === undefined) {
      this.findings.addUnparsed(place, value[0])
      return false
    }
    this.findings.add(json)
    const result = this.#judge()
    if (typeof result === 'boolean') return result
    const { offset, partition = 'the log' } = place
    throw new WrongRecordsError(
      `--where cannot compare ${result.path} at offset ${offset} of ${partition}, because ${JSON.stringify(result.field.text())} is no plain number`,
      { hint: `~ matches such texts as they are written, and ?${result.path} passes over them` },
    )
  }

  /**
   * Returns whether the value that was just read meets all conditions, or the doubt if the answer
   * depends on one.
   */
  #judge(): boolean | Doubt {
    this.#doubt = undefined
    this.#selectsInDoubt = true
    if (!this.#test()) return false
    // `#test` may have set the field, which the compiler cannot know.
    const doubt = this.#doubt as Doubt | undefined
    this.#selectsInDoubt = false
    // With a doubt, the test is repeated with the doubt counting against the record. If it still
    // passes, the doubt does not matter.
    return doubt === undefined || this.#test() || doubt
  }

  #read(bytes: Buffer): boolean {
    const end = bytes.length
    if (end < LOOP_FROM_BYTES) return this.#root.read(bytes, 0, end)
    return this.#root.readIn({ bytes, end, generation: 0 }, 0, end)
  }

  /**
   * Reads a value that is a number although it is not JSON, such as the cell `1,250.50` of an
   * imported column `value`. Returns it as a JSON string, or undefined for any other value.
   */
  #readNumber(bytes: Buffer, start: number, end: number): Buffer | undefined {
    const json = this.#comparesWhole ? findNumberString(bytes, start, end) : undefined
    return json !== undefined && this.#read(json) ? json : undefined
  }

  /**
   * Whether a value can be rejected without reading it as JSON. An object that lacks a wanted text
   * cannot match, whether it is valid or not.
   */
  #lacksTexts(bytes: Buffer, start: number, end: number): boolean {
    if (end - start < TEXT_SEARCH_FROM_BYTES || this.#hasTexts === ANY_TEXT) return false
    if (!this.findings.hasAllKinds()) return false
    if (bytes[start] !== OPEN_OBJECT || bytes[end - 1] !== CLOSE_OBJECT) return false
    const value = bytes.subarray(start, end)
    // JSON can write any character of a text as an escape, which a search for the text would miss.
    return !this.#hasTexts(value) && !value.includes(BACKSLASH)
  }

  #compile(expression: Expression, condition: WhereCondition, isNegated = false): () => boolean {
    if ('path' in expression) {
      const field = this.#root.fieldAt(expression.path.names)
      if (!expression.path.isOptional) this.#fields.set(field, expression.path.text)
      const type = typeAt(this.#currentType, expression.path.names)
      this.#checks.push(...kindChecksOf({ comparison: expression, field, type }))
      const test = comparisonTest(expression, field, condition.ignoreCase, type)
      if (!operandsOf(expression).some(isNumberOperand)) return test
      this.#comparesWhole ||= field === this.#root
      const onDoubt = (): boolean => {
        this.#doubt = { path: expression.path.text, field }
        return this.#selectsInDoubt !== isNegated
      }
      // The conditions that kafkats builds to check a user's condition have no text. They skip
      // formatted numbers, and leave the error to the real search.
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

/**
 * Returns a test of whether a value's bytes contain the texts that an expression needs, because a
 * field can equal a text only then. A number or a time has many spellings, and so gets `ANY_TEXT`.
 */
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
