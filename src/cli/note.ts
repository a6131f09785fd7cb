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
