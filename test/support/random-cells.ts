import * as fc from 'fast-check'

function joined(...parts: (readonly string[] | fc.Arbitrary<string>)[]): fc.Arbitrary<string> {
  const all = parts.map((part) => (part instanceof fc.Arbitrary ? part : fc.constantFrom(...part)))
  return fc.tuple(...all).map((texts) => texts.join(''))
}

/** A quarter of the texts get a character more, less or changed. */
function withSlips(texts: fc.Arbitrary<string>): fc.Arbitrary<string> {
  const slip = fc.constantFrom('', ...' \t\n\u00a0"\\.,:-+019eTZx')
  const changed = fc
    .tuple(texts, fc.nat(), fc.nat(1), slip)
    .map(([text, at, count, character]) =>
      [...text].toSpliced(at % (text.length + 1), count, character).join(''),
    )
  return fc.oneof(texts, texts, texts, changed)
}

const INTEGER = joined(
  ['', '', '-'],
  fc.oneof(
    fc.nat(1100).map(String),
    fc.constantFrom(0, 99, 100, 127, 128, 32_767, 32_768, 2 ** 31, 2 ** 53 - 1).map(String),
    fc.stringMatching(/^\d{1,18}$/),
  ),
)
const DATE = joined(
  ['2026', '2024', '2000', '1969', '1900', '2112', '9999', '0099', '0100'],
  ['-01-01', '-02-28', '-02-29', '-04-30', '-04-31', '-09-17', '-12-31'],
)

/** The cells of a table as programs write them, and some that just miss that. */
export const RANDOM_CELLS = {
  integer: withSlips(INTEGER),
  number: withSlips(
    joined(INTEGER, ['', '', '.0', '.5', '.27', '.28', '.99', '.250', ',5', 'e-2']),
  ),
  date: withSlips(fc.oneof(DATE, DATE, joined(['13.01.2026', '02/01/2026', '20455', '123e-1']))),
  time: withSlips(
    joined(
      DATE,
      ['T', ' '],
      ['00:00:00', '09:30:15', '23:59:59', '24:00:00'],
      ['', '.5', '.037', '.120000', '.000001', '.123456789'],
      ['', 'Z', '+00', '+0000', '+00:00', '+01:00', ' UTC'],
    ),
  ),
  boolean: withSlips(joined(['true', 'false', 'TRUE', 'no', '1'])),
  word: withSlips(joined(['paid', 'sent'])),
  text: withSlips(joined(['', 'null', 'für', '\\x41', '[1, 2]', '{"a":[1]}', '{"base64":"AA=="}'])),
}
