import { format } from 'oxfmt'
import style from '../.oxfmtrc.json' with { type: 'json' }

/** Lays out a generated file as `npm run format` would. The suffix of `name` selects the language. */
export async function formatted(name: string, text: string): Promise<string> {
  const { code, errors } = await format(name, text, style)
  if (errors[0] !== undefined) throw new Error(`cannot format ${name}: ${errors[0].message}`)
  return code
}
