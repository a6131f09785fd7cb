import { settings } from '@oclif/core'
import { paint } from '../render/color.ts'
import { wrap } from '../render/wrap.ts'
import { printText } from './terminal.ts'

/** Tells the user something on stderr that is no error. */
export function printNote(text: string): void {
  printText('stderr', wrap(`Note: ${text}`, settings.columns ?? 80))
}

/** Tells the user on stderr why the exit status is 3, where no exception describes it. */
export function printDamage(text: string, color: boolean): void {
  const lines = wrap(`Error: ${text}`, settings.columns ?? 80)
  printText('stderr', lines.replace('Error:', paint('red', 'Error:', color)), color)
}

/** Beyond this many sentences, which only a note for each record reaches, new ones are not remembered. */
const MAX_REMEMBERED = 10_000

/** The sentences that a command has printed. */
export class SaidOnce {
  readonly #said = new Set<string>()

  /** Whether a sentence is still to be printed. It counts as printed from then on. */
  readonly isNew = (text: string): boolean => {
    if (this.#said.has(text)) return false
    if (this.#said.size < MAX_REMEMBERED) this.#said.add(text)
    return true
  }
}
