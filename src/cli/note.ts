import { settings } from '@oclif/core'
import { wrap } from '../render/wrap.ts'

/** Tells the user something on stderr that is no error. */
export function printNote(text: string): void {
  process.stderr.write(`${wrap(`Note: ${text}`, settings.columns ?? 80)}\n`)
}
