import { quotedExcerpt } from '../input/record-groups.ts'
import { Mismatch } from './mismatch.ts'

/** A decimal mark. */
type Mark = '.' | ','

const NO_SEPARATORS = 'save numbers without thousands separators'

/**
 * The pattern of a number for each decimal mark. Thousands are separated by the other mark, a blank
 * or an apostrophe. In India the groups before the last one have two digits.
 */
const WRITTEN: Readonly<Record<Mark, RegExp>> = {
  '.': /^([-+−]?)(\d*|[1-9]\d{0,2}(?:[,\s'’]\d{2,3}){0,99}[,\s'’]\d{3})(?:\.(\d*))?(e[-+]?\d+)?$/i,
  ',': /^([-+−]?)(\d*|[1-9]\d{0,2}(?:[.\s'’]\d{3}){1,99})(?:,(\d+))?(e[-+]?\d+)?$/i,
}

function jsonWith(mark: Mark, text: string): string | undefined {
  const [, sign, whole = '', fraction = '', exponent = ''] = WRITTEN[mark].exec(text) ?? []
  if (whole === '' && fraction === '') return undefined
  const digits = whole.replace(/^0+|\D/g, '') || '0'
  return `${sign === '' || sign === '+' ? '' : '-'}${digits}${fraction && '.'}${fraction}${exponent}`
}

/**
 * Reads the numbers of one table as people write them, such as `1,234.5` or `1.234,5`. An ambiguous
 * one such as `1,234` is resolved by the decimal mark that the table's other numbers have shown.
 */
export class WrittenNumbers {
  readonly #marks = new Set<Mark>()
  readonly #expectsCommas: boolean
  /**
   * An ambiguous cell that was read with a decimal point before any other cell had shown the mark.
   */
  #assumedPointCell: string | undefined

  /**
   * @param expectsCommas Whether the table is delimited by semicolons, as spreadsheets save it in
   * locales with a decimal comma.
   */
  constructor(expectsCommas = false) {
    this.#expectsCommas = expectsCommas
  }

  /** Whether the table has shown a decimal point, and no decimal comma. */
  get hasPoints(): boolean {
    return this.#marks.size === 1 && this.#marks.has('.')
  }

  /**
   * Records the decimal mark if the text is a number with only one of the two. Returns the text's
   * JSON when it is read with a decimal point and with a decimal comma, each undefined if it is
   * invalid that way.
   */
  learn(text: string): readonly [string | undefined, string | undefined] {
    const withPoint = jsonWith('.', text)
    const withComma = jsonWith(',', text)
    if ((withPoint === undefined) !== (withComma === undefined))
      this.#marks.add(withPoint === undefined ? ',' : '.')
    return [withPoint, withComma]
  }

  /**
   * Returns the number as JSON, or undefined for any other text. Throws Mismatch if it is
   * ambiguous.
   */
  jsonOf(text: string, isInteger: boolean): string | undefined {
    if (/^[1-9]\d*$/.test(text)) return text
    const [withPoint, withComma] = this.learn(text)
    const marks = this.#marks
    if (this.#assumedPointCell !== undefined && marks.has(',')) {
      throw new Mismatch(
        `${quotedExcerpt(text)} shows that decimals have a comma, but earlier cells such as ${quotedExcerpt(this.#assumedPointCell)} were read with a decimal point`,
        NO_SEPARATORS,
      )
    }
    if (withPoint === undefined || withComma === undefined || withPoint === withComma)
      return withPoint ?? withComma
    const withKnownMark = marks.size !== 1 ? undefined : marks.has('.') ? withPoint : withComma
    // An integer is seldom written with three decimal places, so that reading stays ambiguous
    // whatever the other columns show.
    if (withKnownMark !== undefined && !(isInteger && withKnownMark.includes('.')))
      return withKnownMark
    // Nothing has shown the mark yet, so `1.234` is assumed to have a decimal point. A later
    // decimal comma then throws above.
    if (marks.size === 0 && !this.#expectsCommas && !isInteger && text.includes('.')) {
      this.#assumedPointCell = text
      return withPoint
    }
    throw new Mismatch(
      `${quotedExcerpt(text)} is ambiguous, because it may be ${withPoint} or ${withComma}`,
      isInteger ? NO_SEPARATORS : `${NO_SEPARATORS}; if these are decimal places, write ${text}0`,
    )
  }
}
