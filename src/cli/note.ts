/**
 * Prints notes on stderr. A note is a message that the user should know, and that does not affect
 * the exit status.
 */
import { settings } from '@oclif/core'
import { paint } from '../render/color.ts'
import { wrap } from '../render/wrap.ts'
import { printText } from './terminal.ts'

/**
 * Prints "Note: " and the text on stderr, wrapped to 80 columns unless oclif's setting has another
 * width.
 */
export function printNote(text: string): void {
  printText('stderr', wrap(`Note: ${text}`, settings.columns ?? 80))
}

/**
 * Prints "Error: " and the text on stderr. It explains a failing exit status, usually 3 for damage,
 * when no exception describes the cause.
 */
export function printDamage(text: string, color: boolean): void {
  const lines = wrap(`Error: ${text}`, settings.columns ?? 80)
  printText('stderr', lines.replace('Error:', paint('red', 'Error:', color)), color)
}

/**
 * The largest number of texts that `SeenTexts` remembers. Only a note for each record reaches it,
 * and later texts may then be printed repeatedly.
 */
const MAX_REMEMBERED = 10_000

/** The set of notes that a command has printed, so that each is printed only once. */
export class SeenTexts {
  readonly #seen = new Set<string>()

  /** Returns true if the text has not been printed yet, and from then on counts it as printed. */
  isNew(text: string): boolean {
    if (this.#seen.has(text)) return false
    if (this.#seen.size < MAX_REMEMBERED) this.#seen.add(text)
    return true
  }
}
