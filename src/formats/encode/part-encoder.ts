/**
 * Encodes one part of each input row, which is its key or its value, with the schema that the user
 * has chosen. It turns a serializer's errors into messages that name the input's line, and its
 * guesses about ambiguous input (formats/encode/given-value.ts) into notes.
 */
import { asBuffer } from '../../base/bytes/views.ts'
import { InvalidInputError } from '../../base/errors.ts'
import { type InputField, type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import { frameOf, isGuid } from '../decode/schemas/framing.ts'
import { inputPlaceText } from '../../records/input-place.ts'
import { rowOriginOf, type RowOrigin } from '../input/row-origin.ts'
import { withInputName, InvalidLineError, quotedExcerpt } from '../input/record-groups.ts'
import { RowBuffer } from '../input/row-buffer.ts'
import type { ChosenSchema } from './chosen-schema.ts'
import { checkNotEncoded } from './already-encoded.ts'
import { GivenValue, type Notation } from './given-value.ts'
import { ROOT } from './json-nodes.ts'
import { fieldAt, Mismatch } from './mismatch.ts'
import { type PartOptions, PartReader } from './part-reader.ts'

/**
 * Signs that JSON contains bytes as Avro's JSON encoding writes them. In that encoding any short
 * string is a valid decimal, so without such a sign a mere typo would bring the hint of
 * `--native-json`.
 */
const SIGNS_OF_BYTES = /\\(?:u00|[bfnrt])|[\x7f-\xff]|"bytes"\s*:/

/** Replaces the keys or the values of rows by their bytes in Confluent's wire format. */
export class PartEncoder {
  readonly #part: 'key' | 'value'
  readonly #field: InputField
  readonly #schema: ChosenSchema
  readonly #options: PartOptions
  /** The magic byte and the schema id, which are written before each key or value. */
  readonly #frame: Buffer
  readonly #reader: PartReader
  /** The first schema GUID that a row has named as its previous id. */
  #firstGuid: string | undefined

  constructor(part: 'key' | 'value', schema: ChosenSchema, options: PartOptions) {
    this.#part = part
    this.#field = part === 'key' ? KEY : VALUE
    this.#schema = schema
    this.#options = options
    this.#frame = frameOf(schema.id)
    this.#reader = new PartReader(part, schema.serializer, options)
  }

  /**
   * Encodes the row's key or value into `out`, and points the row at those bytes. A null stays
   * null. Throws InvalidLineError, or InvalidInputError if the row's line is unknown.
   */
  encode(table: InputTable, row: number, out: RowBuffer): void {
    const start = out.length
    const given = this.write(table, row, out)
    if (given === undefined) return
    if (given.guesses.length > 0) this.#noteGuesses(given, rowOriginOf(table, row))
    table.setRange(row, this.#field, out.views, start, out.length - start)
  }

  /**
   * Writes the bytes as {@link encode} does, but leaves the row unchanged and prints no notes.
   * Returns the serialized value, or undefined for a null.
   */
  write(table: InputTable, row: number, out: RowBuffer): GivenValue | undefined {
    if (table.lengthOf(row, this.#field) < 0) return undefined
    const { serializer, ruleChecks } = this.#schema
    const origin = rowOriginOf(table, row)
    try {
      const given = this.#reader.read(table, row, origin)
      const names = this.#field === KEY ? origin?.keyType : origin?.valueType
      const previousId = this.#field === KEY ? origin?.keySchemaId : origin?.valueSchemaId
      const hasNamedParts = names === undefined || given.setTypeNames(ROOT, names)
      // A row that names its previous schema id was decoded when it was exported.
      if (previousId === undefined && !this.#options.isDecoded)
        checkNotEncoded(given, this.#part, serializer, this.#frame, origin?.table?.layout)
      out.bytes(this.#frame)
      const start = out.length
      this.#serialize(given, origin, out)
      for (const check of ruleChecks) check(asBuffer(out.since(start)))
      if (names !== undefined) this.#checkTypes(given, hasNamedParts)
      if (previousId !== undefined) this.#checkPreviousId(given, previousId)
      return given
    } catch (error) {
      throw error instanceof Mismatch ? this.#refusal(error, origin) : error
    }
  }

  #serialize(given: GivenValue, origin: RowOrigin | undefined, out: RowBuffer): void {
    try {
      this.#schema.serializer.write(given, out)
    } catch (error) {
      if (!(error instanceof Mismatch)) throw error
      const hint = this.#findHint(given, origin)
      throw hint === undefined ? error : error.withHint(hint)
    }
  }

  /**
   * Returns a hint that names the flag with which a refused value would be accepted, if there is
   * one.
   */
  #findHint(
    { json, notation, author }: GivenValue,
    origin: RowOrigin | undefined,
  ): string | undefined {
    const { serializer } = this.#schema
    const fitsIn = (other: Partial<Notation>): boolean => {
      try {
        serializer.write(new GivenValue(json, { ...notation, ...other }, author), new RowBuffer())
        return true
      } catch (error) {
        if (error instanceof Mismatch) return false
        throw error
      }
    }
    // kafkats has produced this JSON itself, so no flag for another notation can help.
    if (author === 'kafkats') return undefined
    if (fitsIn({ isBytea: true })) return "if bytes are in PostgreSQL's hex format, add --bytea"
    if (author === 'user' && SIGNS_OF_BYTES.test(json.jsonOf(ROOT)) && fitsIn({ isNative: true }))
      return "if the input is in the format's own JSON, as a console producer takes it, add --native-json"
    // The value is one plain cell of a table, which cannot fill a schema that has fields.
    const isCell =
      this.#field === VALUE &&
      origin?.table?.layout.isWholeRow === false &&
      json.kindOf(ROOT) !== 'object'
    return isCell && serializer.fields.size > 0
      ? 'import fills the fields from all columns with --whole-row'
      : undefined
  }

  /**
   * Records a guess if the value was not written with the types that the row's `keyType` or
   * `valueType` names.
   *
   * @param hasNamedParts Whether the value has every member and item for which that field names a
   * type.
   */
  #checkTypes(given: GivenValue, hasNamedParts: boolean): void {
    const field = `${this.#part}Type`
    const node = given.findRetyped()
    if (node !== undefined)
      given.guess(
        field,
        node,
        () =>
          `is written as another type than ${quotedExcerpt(given.typeAt(node) ?? '')}, which ${field} names`,
      )
    else if (!hasNamedParts)
      given.guess(field, ROOT, () => `lacks a part that ${field} names, so its types may be wrong`)
  }

  /**
   * Records a guess if the row was exported with another schema id than it gets now. A GUID cannot
   * be compared with the new id, so only a second, different GUID counts.
   */
  #checkPreviousId(given: GivenValue, id: string): void {
    if (isGuid(id) ? id === (this.#firstGuid ??= id) : Number(id) === this.#schema.id) return
    const field = `${this.#part}SchemaId`
    given.guess(
      field,
      ROOT,
      () =>
        `had the schema id ${quotedExcerpt(id)}, and gets another; if the ids stand for different types of events, append the records of each ${field} with their own schema`,
    )
  }

  #noteGuesses({ guesses, json }: GivenValue, origin: RowOrigin | undefined): void {
    const { noted, onNote } = this.#options
    for (const { kind, place, predicate } of guesses) {
      if (noted.has(kind)) continue
      noted.add(kind)
      const line = origin && `${inputPlaceText({ unit: 'line', ...origin })}: `
      const path = typeof place === 'number' ? json.pathOf(place) : place
      onNote(`${line ?? ''}${this.#nameAt(path)} ${predicate()}`)
    }
  }

  #nameAt(path: Mismatch['path']): string {
    return `${path.length === 0 ? '' : `the field ${JSON.stringify(fieldAt(path))} of `}the ${this.#part}`
  }

  #refusal({ path, hint, message: reason }: Mismatch, origin: RowOrigin | undefined): unknown {
    const message = `${this.#nameAt(path)} is refused: ${reason}`
    if (origin === undefined) return new InvalidInputError(message, { hint })
    return withInputName(new InvalidLineError(origin.line, message, undefined, hint), origin)
  }
}
